<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Gearmesh\Internal\Lease;
use Gearmesh\Internal\Queues;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Contracts\Queue\ClearableQueue;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Queue\Attributes\Delay;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\Looping;
use Illuminate\Queue\Events\WorkerStopping;

/**
 * @internal
 * @phpstan-import-type Options from Client
 */
final class Queue extends \Illuminate\Queue\Queue implements QueueContract, ClearableQueue
{
    private const TYPE = 'application/json';
    /** Number of jobs that `bulk` keeps in memory. */
    private const BULK_JOBS = 1_000;

    private readonly Queues $queues;
    /** @var ?array<string, list<array{string, Options}>> during `bulk`: the unsent jobs of each queue */
    private ?array $unsent = null;
    /** Last entry of the worker's `--queue`. */
    private ?string $lastQueue = null;
    /** @var array<string, string> Laravel's names of the queues that it has requested in this round, by function */
    private array $requested = [];
    /** @var ?\WeakReference<Job> */
    private ?\WeakReference $newest = null;

    public function __construct(private readonly Client $client, private readonly string $default, bool $afterCommit, Dispatcher $events)
    {
        $this->queues = new Queues($client);
        $this->dispatchAfterCommit = $afterCommit;
        $events->listen(Looping::class, function (Looping $event): void {
            $this->lastQueue = $event->connectionName === $this->connectionName ? array_reverse(explode(',', $event->queue))[0] : null;
            $this->requested = [];
        });
        $events->listen(JobExceptionOccurred::class, static function (JobExceptionOccurred $event): void {
            if ($event->job instanceof Job) {
                $event->job->error = $event->exception;
            }
        });
        $events->listen(WorkerStopping::class, function (): void {
            $this->newest?->get()?->workerStops();
        });
    }

    public function size(mixed $queue = null): int
    {
        $counts = $this->queues->counts($this->getQueue($queue));
        return array_sum($counts['waiting']) + $counts['scheduled'] + $counts['running'];
    }

    public function pendingSize(mixed $queue = null): int
    {
        return array_sum($this->queues->counts($this->getQueue($queue))['waiting']);
    }

    public function delayedSize(mixed $queue = null): int
    {
        return $this->queues->counts($this->getQueue($queue))['scheduled'];
    }

    public function reservedSize(mixed $queue = null): int
    {
        return $this->queues->counts($this->getQueue($queue))['running'];
    }

    public function creationTimeOfOldestPendingJob(mixed $queue = null): ?int
    {
        return strtotime($this->queues->counts($this->getQueue($queue))['oldest_waiting_since'] ?? '') ?: null;
    }

    public function clear(mixed $queue = null): int
    {
        $query = ['function' => $this->getQueue($queue), 'state' => 'scheduled,queued', 'reason' => 'queue:clear'];
        $total = 0;
        foreach ($this->queues->pages('bulk/cancel', $query, '') as $page) {
            $total = (int) $page['changed'];
        }
        return $total;
    }

    /**
     * @param object|string $job
     * @param \UnitEnum|string|null $queue
     */
    public function push(mixed $job, mixed $data = '', mixed $queue = null): mixed
    {
        return $this->later(null, $job, $data, $queue);
    }

    /**
     * @param \DateTimeInterface|\DateInterval|int|null $delay
     * @param object|string $job
     * @param \UnitEnum|string|null $queue
     */
    public function later(mixed $delay, mixed $job, mixed $data = '', mixed $queue = null): mixed
    {
        $options = Queues::ownOptions($job);
        // If such a job joined another one, its batch would never end, or the rest of its chain would be lost.
        if (is_object($job) && (isset($job->batchId) || !empty($job->chained))) {
            $options = Queues::withoutUnique($options);
        }
        $payload = $this->createPayload($job, $this->getQueue($queue), $data, $delay);
        $submit = fn (string $payload): string => $this->submit($payload, $queue, $options, (int) ($this->secondsUntil($delay ?? 0) * 1000));
        return $this->enqueueUsing($job, $payload, $queue instanceof \UnitEnum ? $this->getQueue($queue) : $queue, $delay, $submit);
    }

    /** @param array<mixed> $options */
    public function pushRaw(mixed $payload, mixed $queue = null, array $options = []): string
    {
        return $this->submit((string) $payload, $queue, [], 0);
    }

    /** @param \UnitEnum|string|null $queue */
    public function bulk(mixed $jobs, mixed $data = '', mixed $queue = null): void
    {
        foreach (array_chunk((array) $jobs, self::BULK_JOBS) as $part) {
            $this->unsent ??= [];
            try {
                /** @var object|string $job */
                foreach ($part as $job) {
                    /** @var \DateTimeInterface|\DateInterval|int|null $delay */
                    $delay = match (true) {
                        !is_object($job) => null,
                        method_exists($this, 'getAttributeValue') => $this->getAttributeValue($job, Delay::class, 'delay'),
                        default => $job->delay ?? null,
                    };
                    $this->later($delay, $job, $data, $queue);
                }
            } finally {
                $this->flush(null);
            }
        }
    }

    /** A worker requests its queues one by one. Only the last request blocks, and it waits for all of them. */
    public function pop(mixed $queue = null): ?Job
    {
        $function = $this->getQueue($queue);
        $this->requested[$function] = is_string($queue) && $queue !== '' ? $queue : $function;
        $blocks = $queue !== null && $queue === $this->lastQueue && $this->client->connection->settings->seconds('block_for') > 0;
        $lease = $this->queues->lease($blocks ? array_map(strval(...), array_keys($this->requested)) : [$function], $blocks);
        if ($lease === null) {
            return null;
        }
        $job = new Job($lease, $this->container, $this->connectionName, $this->requested[$lease->queue]);
        $this->newest = \WeakReference::create($job);
        return $job;
    }

    /** Returns the name of the function. */
    public function getQueue(mixed $queue): string
    {
        $name = (string) (($queue instanceof \BackedEnum ? $queue->value : ($queue instanceof \UnitEnum ? $queue->name : $queue)) ?: $this->default);
        return method_exists($this, 'resolveQueue') ? $this->resolveQueue($name) : $name;
    }

    /**
     * @param object|string $job
     * @param string $queue
     * @return array<mixed> the payload with the options for `queue:retry`, which has only the payload
     */
    protected function createPayloadArray(mixed $job, mixed $queue, mixed $data = ''): array
    {
        return parent::createPayloadArray($job, $queue, $data) + array_filter(['gearmesh' => Queues::withoutUnique(Queues::ownOptions($job))]);
    }

    /** @param ?array{} $next null ends the collection of jobs */
    private function flush(?array $next): void
    {
        [$unsent, $this->unsent] = [$this->unsent ?? [], $next];
        foreach ($unsent as $function => $submissions) {
            $this->client->submitMany("$function", $submissions, self::TYPE);
        }
    }

    /** @param Options $options */
    private function submit(string $payload, mixed $queue, array $options, int $delayMs): string
    {
        /** @var ?array{uuid?: string, displayName?: ?string, gearmesh?: Options} $fields */
        $fields = json_decode($payload, true);
        $options += ($fields['gearmesh'] ?? []) + Queues::options($fields['displayName'] ?? '', $delayMs);
        $options['meta.uuid'] = $fields['uuid'] ?? null;
        if ($this->unsent === null || (isset($options['unique']) && Lease::$running !== [])) {
            $this->flush($this->unsent === null ? null : []);
            return $this->queues->submit($this->getQueue($queue), $payload, $options, self::TYPE);
        }
        $options['id'] = Client::newId();
        $this->unsent[$this->getQueue($queue)][] = [$payload, $options];
        return $options['id'];
    }
}
