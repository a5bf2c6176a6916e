<?php

declare(strict_types=1);

namespace App;

use Gearmesh\Client;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Queue;

/** The driver of Laravel for the benchmark, and its job. `Driver` in test/bench/width/drivers.ts describes the input and output. */
final class Width implements ShouldQueue
{
    use InteractsWithQueue;
    use Queueable;

    private const UNIT_BYTES = 10_000;
    private const ORDER = '{"order":17,"to":"ada@example.com"}';

    /** Units that the jobs of this scene have done. */
    private static int $done = 0;

    public function __construct(private string $content = self::ORDER, private array $options = [], private bool $failsOnce = false)
    {
    }

    public function gearmeshOptions(): array
    {
        return $this->options;
    }

    public function handle(): void
    {
        if ($this->failsOnce && $this->attempts() === 1) {
            throw new \RuntimeException('no route');
        }
        self::$done += (int) ceil(strlen($this->content) / self::UNIT_BYTES);
    }

    public static function serve(): void
    {
        ini_set('error_log', '/dev/null');
        $client = new Client(getenv('GEARMESH_URL'));
        $cycles = fn (callable $job): callable => fn (string $queue, int $n): int => self::cycles($queue, array_map($job, range(1, $n)));
        $metadata = array_fill_keys(['meta.a', 'meta.b', 'meta.c', 'meta.d', 'meta.e'], 'shop');
        $scenes = [
            'plain' => $cycles(fn () => new self()),
            'key' => $cycles(fn (int $i) => new self(options: ['key' => "k$i"])),
            'unique' => $cycles(fn () => new self(options: ['unique' => Client::newId()])),
            'metadata' => $cycles(fn () => new self(options: $metadata)),
            'retry' => fn (string $queue, int $n) => self::cycles($queue, array_fill(0, $n, new self(failsOnce: true)), 2),
            'submit' => fn (string $queue, int $n) => count(array_map(fn () => $client->submit($queue, self::ORDER), range(1, $n))),
            'batch' => function (string $queue, int $n): int {
                Queue::bulk(array_fill(0, $n, new self()), '', $queue);
                return $n;
            },
            'cancel-all' => fn (string $queue) => Queue::clear($queue),
            'payload' => fn (string $queue, int $n) => self::cycles($queue, [new self(str_repeat('x', $n * self::UNIT_BYTES))]),
        ];
        echo implode(' ', array_keys($scenes)), "\n";
        while ([$feature, $units] = fscanf(STDIN, '%s %d')) {
            echo $scenes[$feature]("php-$feature", $units), "\n";
        }
    }

    /** Dispatches the jobs one by one, and then runs the loop of `queue:work` until each has had its tries. */
    private static function cycles(string $queue, array $jobs, int $tries = 1): int
    {
        self::$done = 0;
        foreach ($jobs as $job) {
            Queue::pushOn($queue, $job);
        }
        app('queue.worker')->daemon('gearmesh', $queue, new WorkerOptions(memory: 1024, sleep: 0, maxTries: $tries, maxJobs: $tries * count($jobs)));
        // The worker leaves the alarm of its job timeout set.
        pcntl_alarm(0);
        return self::$done;
    }
}
