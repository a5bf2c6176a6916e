<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Gearmesh\Internal\Connection;
use Gearmesh\Internal\Queues;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Contracts\Queue\ClearableQueue;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Database\DatabaseTransactionsManager;
use Illuminate\Queue\Attributes\Delay;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Queue\Events\JobQueueing;
use Illuminate\Queue\Events\WorkerStopping;
use Illuminate\Queue\QueueManager;
use Illuminate\Queue\Worker;

/**
 * @internal
 * @phpstan-import-type Options from Client
 */
final class Queue extends \Illuminate\Queue\Queue implements QueueContract, ClearableQueue
{
    private const TYPE = 'application/json';

    private readonly Queues $queues;
    /** Collects the jobs during `bulk`. */
    private ?Bulk $bulk = null;
    /** @var list<string> the worker's `--queue`, from the start of a round until its last request */
    private array $round = [];
    /** @var array<string, string> Laravel's names of the queues that were requested in this round, by function */
    private array $requested = [];
    /** @var array<string, string> the queues that were found empty in this round before the worker has asked for them */
    private array $empty = [];
    /** @var ?\WeakReference<Job> */
    private ?\WeakReference $newest = null;

    public function __construct(
        private readonly Client $client,
        private readonly string $default,
        bool $afterCommit,
        int $retryAfter,
        Dispatcher $events,
    ) {
        $this->queues = new Queues($client, $retryAfter);
        $this->dispatchAfterCommit = $afterCommit;
        $events->listen(JobExceptionOccurred::class, static function (JobExceptionOccurred $event): void {
            if ($event->job instanceof Job) {
                $event->job->error = $event->exception;
            }
        });
        $events->listen(WorkerStopping::class, function (): void {
            $this->newest?->get()?->workerStops();
            Connection::confirm();
        });
    }

    /** A worker is about to ask for these queues, which are separated by commas. */
    public function beginRound(string $queues): void
    {
        $this->round = explode(',', $queues);
        $this->requested = $this->empty = [];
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
        return $this->queues->cancel($this->getQueue($queue), 'queue:clear');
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
        $options = JobOptions::of($job);
        // If such a job joined another one, its batch would never end, or the rest of its chain would be lost.
        if (is_object($job) && (isset($job->batchId) || !empty($job->chained))) {
            $options = Queues::withoutUnique($options);
        }
        $payload = $this->createPayload($job, $this->getQueue($queue), $data, $delay);
        // With `after_commit`, Laravel calls the function when `bulk` has returned.
        $bulk = $this->bulk;
        $submit = fn (string $payload): string => $this->submit($payload, $queue, $options, (int) ($this->secondsUntil($delay ?? 0) * 1000), $bulk);
        return $this->enqueueUsing($job, $payload, $queue instanceof \UnitEnum ? $this->getQueue($queue) : $queue, $delay, $submit);
    }

    /** @param array<mixed> $options */
    public function pushRaw(mixed $payload, mixed $queue = null, array $options = []): string
    {
        if ($options !== []) {
            throw new \InvalidArgumentException('Gearmesh: pushRaw has no option ' . implode(', ', array_keys($options)));
        }
        $submit = fn (): string => $this->submit((string) $payload, $queue, [], 0, $this->bulk);
        return (new FailedCopies($this->client, $this->container))->retry((string) $payload, $this->getQueue($queue), $submit);
    }

    /** @param \UnitEnum|string|null $queue */
    public function bulk(mixed $jobs, mixed $data = '', mixed $queue = null): void
    {
        $outer = $this->bulk;
        $this->bulk = $bulk = new Bulk($this->client, $this->queues, self::TYPE);
        try {
            /** @var object|string $job */
            foreach ((array) $jobs as $job) {
                /** @var \DateTimeInterface|\DateInterval|int|null $delay */
                $delay = match (true) {
                    !is_object($job) => null,
                    method_exists($this, 'getAttributeValue') => $this->getAttributeValue($job, Delay::class, 'delay'),
                    default => $job->delay ?? null,
                };
                $this->later($delay, $job, $data, $queue);
            }
        } finally {
            $this->bulk = $outer;
        }
        $bulk->send();
        if ($this->container->bound('db.transactions')) {
            /** @var DatabaseTransactionsManager $transactions */
            $transactions = $this->container->make('db.transactions');
            $bulk->awaitsCommit = true;
            // This follows the callbacks of the jobs that wait for a commit.
            $transactions->addCallback($bulk->send(...));
        }
    }

    /** A worker asks for its queues one by one. Its first call requests all of them, unless `Worker::popUsing` chooses the queues. */
    public function pop(mixed $queue = null): ?Job
    {
        $name = is_string($queue) && $queue !== '' ? $queue : $this->getQueue($queue);
        if (isset($this->empty[$name])) {
            unset($this->empty[$name]);
            return null;
        }
        $position = array_search($queue ?? $name, $this->round, true);
        $later = $position === false ? [] : array_slice($this->round, $position + 1);
        $isLast = $position !== false && ($later === [] || (new \ReflectionProperty(Worker::class, 'popCallbacks'))->getValue() === []);
        $later = $isLast ? $this->unpaused($later) : [];
        foreach ([$name, ...$later] as $one) {
            $this->requested[$this->getQueue($one)] = $one;
        }
        $functions = $isLast ? array_map(strval(...), array_keys($this->requested)) : [$this->getQueue($name)];
        $this->round = $isLast ? [] : $this->round;
        $lease = $this->queues->lease($functions, $isLast ? $this->client->connection->settings->seconds('block_for') : 0, $isLast);
        if ($lease === null) {
            $this->empty += array_combine($later, $later);
            return null;
        }
        $copies = new FailedCopies($this->client, $this->container);
        $job = new Job($lease, $copies, $position !== false, $this->container, $this->connectionName, $this->requested[$lease->queue]);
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
        return parent::createPayloadArray($job, $queue, $data) + array_filter(['gearmesh' => Queues::withoutUnique(JobOptions::of($job))]);
    }

    /**
     * @param list<string> $names
     * @return list<string> those that `queue:pause` has not paused
     */
    private function unpaused(array $names): array
    {
        $manager = $this->container->make(QueueManager::class);
        return $names === [] || !method_exists($manager, 'isPaused')
            ? $names
            : array_values(array_filter($names, fn (string $name): bool => !$manager->isPaused($this->connectionName, $name)));
    }

    /** After a commit, a listener can rely on the order of Redis: each job is stored before its `JobQueued`, and an exception stops the rest. */
    private function hasListeners(): bool
    {
        /** @var ?Dispatcher $events */
        $events = $this->container->bound('events') ? $this->container->make('events') : null;
        return $events !== null && ($events->hasListeners(JobQueued::class) || $events->hasListeners(JobQueueing::class));
    }

    /** @param Options $options */
    private function submit(string $payload, mixed $queue, array $options, int $delayMs, ?Bulk $bulk): string
    {
        /** @var ?array{uuid?: string, displayName?: ?string, gearmesh?: Options} $fields */
        $fields = json_decode($payload, true);
        $options += ($fields['gearmesh'] ?? []) + Queues::options($fields['displayName'] ?? '', $delayMs);
        $options['meta.uuid'] = $fields['uuid'] ?? null;
        $function = $this->getQueue($queue);
        if ($bulk !== null && $bulk !== $this->bulk && (!$bulk->awaitsCommit || $this->hasListeners())) {
            $bulk = null;
        }
        return $bulk?->add($function, $payload, $options) ?? $this->queues->submit($function, $payload, $options, self::TYPE);
    }
}
