<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\Client;
use Gearmesh\GearmeshException;

/**
 * What both frameworks do with their queues. A queue is a function of the cluster.
 *
 * @phpstan-import-type Options from Client
 */
final class Queues
{
    /** The framework decides when a job has failed, so the cluster allows as many attempts as it can. */
    private const ATTEMPTS = 10_000;
    private const OWN_OPTIONS = ['key', 'priority', 'cost', 'unique', 'debounce', 'throttle', 'keep', 'run-timeout', 'meta'];

    /** Seconds for which a worker waits for a job that it has retried without a delay. The cluster needs a moment to queue it. */
    private const RETRY_WAIT = 0.25;
    /** A success or a retry requests the next job if its own job and the pause before it have together taken fewer seconds. Longer jobs gain nothing. */
    private const SHORT_CYCLE = 0.1;

    /**
     * @var array<string, list<string>> request ids without an open lease, by process and queues. They are used again, in turn: a frozen
     * node can execute a request long after the worker has left it, and a later request then gets that job.
     */
    private array $requestIds = [];
    /** @var array<string, true> the queues in which this worker has retried a job without a delay since its last wait */
    private array $retried = [];
    /** @var ?array{string, float} process and queues of the last outcome that could carry a request, and its time, until the next request */
    private ?array $lastOutcome = null;
    /** @var array<int, NextRequest> by process id */
    private array $next = [];

    /** @param int $retryAfter seconds after its start at which the job of a dead worker runs again */
    public function __construct(private readonly Client $client, private readonly int $retryAfter = 0)
    {
    }

    /**
     * @param array<mixed> $arguments those of `gearmeshOptions`
     * @return Options the options that a job or message sets for itself
     */
    public static function ownOptions(mixed $job, array $arguments = []): array
    {
        /** @var Options $options */
        $options = is_object($job) && method_exists($job, 'gearmeshOptions') ? $job->gearmeshOptions(...array_values($arguments)) : [];
        foreach (array_keys($options) as $name) {
            if (!preg_match('/^(' . implode('|', self::OWN_OPTIONS) . ')([.-]|$)/', "$name")) {
                $known = implode(', ', self::OWN_OPTIONS);
                throw new \InvalidArgumentException(get_debug_type($job) . "::gearmeshOptions() cannot set $name; it can set $known.NAME");
            }
        }
        return $options;
    }

    /**
     * @param Options $options
     * @return Options those for a job that must not join another one, such as the copy of a failed job
     */
    public static function withoutUnique(array $options): array
    {
        return array_filter($options, static fn (string $name): bool => !preg_match('/^(unique|debounce|throttle)/', $name), ARRAY_FILTER_USE_KEY);
    }

    /** @return Options the options of every job of a framework */
    public static function options(string $class, int $delayMs): array
    {
        return [
            'attempts' => self::ATTEMPTS,
            'meta.class' => preg_replace('/^.{200}\K.+/su', '', $class),
            'delay' => $delayMs > 0 ? "{$delayMs}ms" : null,
        ];
    }

    /**
     * A job that dispatches its successor with its own unique key would absorb it. The successor then waits for the job instead.
     *
     * @param Options $options
     */
    public function submit(string $queue, string $payload, array $options, string $type): string
    {
        $id = $this->client->submit($queue, $payload, $options, $type);
        $isAbsorbed = in_array($id, Lease::$running, true) && !isset($options['throttle']) && !isset($options['unique-window']);
        return $isAbsorbed ? $this->client->submit($queue, $payload, ['unique-scope' => 'waiting'] + $options, $type) : $id;
    }

    /**
     * Returns a job that must begin at once. The outcome of the previous job is confirmed by then, also if there is no job.
     *
     * @param list<string> $queues in the order of their importance
     * @param float $wait seconds for which to wait for a job
     * @param bool $isWholeRound true if the worker has no other queues
     */
    public function lease(array $queues, float $wait, bool $isWholeRound = false): ?Lease
    {
        $connection = $this->client->connection;
        $heartbeat = Heartbeat::ofThisProcess();
        $slot = implode("\n", [getmypid(), ...$queues]);
        $pause = $isWholeRound && ($this->lastOutcome[0] ?? null) === $slot ? Connection::now() - ($this->lastOutcome[1] ?? 0.0) : INF;
        $this->lastOutcome = null;
        $sent = $this->claimNext($slot);
        $requestId = $this->requestIds[$slot][0] ??= Client::newId();
        $query = [
            'function' => array_values(array_unique($queues)),
            'ordered' => true,
            'for' => max($connection->settings->seconds('lease'), $this->retryAfter) . 's',
            'once' => $requestId,
            'worker' => sprintf('%s-%d', gethostname(), getmypid()),
        ];
        $heartbeat->select($connection->settings);
        $heartbeat->send('request', $requestId, $query);
        $response = $this->request($query, $queues, $wait, $sent);
        $checkpoint = $response === null || $response->header('Gearmesh-Checkpoint') === ''
            ? null
            : $connection->call("jobs/{$response->header('Gearmesh-Job')}/checkpoint", ['lease' => $response->header('Gearmesh-Lease')], null);
        array_shift($this->requestIds[$slot]);
        if ($response === null) {
            $this->requestIds[$slot][] = $requestId;
            $heartbeat->send('request', $requestId, null);
            return null;
        }
        $ended = function (?int $retryMs) use ($slot, $requestId, $response): void {
            $this->requestIds[$slot][] = $requestId;
            $this->retried += $retryMs !== null && $retryMs <= 0 ? [rawurldecode($response->header('Gearmesh-Function')) => true] : [];
        };
        $shortUntil = Connection::now() + self::SHORT_CYCLE - $pause;
        $next = function (?int $retryMs) use ($connection, $heartbeat, $slot, $query, $shortUntil): ?NextRequest {
            $this->lastOutcome = [$slot, $now = Connection::now()];
            // The request would overtake an immediate retry in a more important queue.
            $overtakes = $retryMs !== null && $retryMs <= 0 && count($query['function']) > 1;
            if ($overtakes || $now >= $shortUntil || isset($this->next[(int) getmypid()])) {
                return null;
            }
            $query['once'] = $this->requestIds[$slot][0] ??= Client::newId();
            return $this->next[(int) getmypid()] = new NextRequest($connection, $heartbeat, $slot, $query);
        };
        return new Lease($connection, $heartbeat, $response, $checkpoint, $requestId, $this->retryAfter, $ended, $next);
    }

    /** @return array{waiting: array<int>, scheduled: int, running: int, oldest_waiting_since: ?string} */
    public function counts(string $queue): array
    {
        /** @var array{waiting: array<int>, scheduled: int, running: int, oldest_waiting_since: ?string} */
        return $this->find('queues/' . rawurlencode($queue))?->json()
            ?? ['waiting' => [], 'scheduled' => 0, 'running' => 0, 'oldest_waiting_since' => null];
    }

    /**
     * Cancels the waiting and delayed jobs of a queue, and returns their number.
     *
     * @param Options $filter
     */
    public function cancel(string $queue, string $reason, array $filter = []): int
    {
        $total = 0;
        foreach ($this->pages('bulk/cancel', ['function' => $queue, 'state' => 'scheduled,queued', 'reason' => $reason] + $filter, '') as $page) {
            $total = (int) ($page['changed'] ?? throw new GearmeshException('HTTP_200', 'the answer has no count, so it is not from a node'));
        }
        return $total;
    }

    /** Reads something that may not exist. */
    public function find(string $path): ?Response
    {
        try {
            return $this->client->connection->call($path, [], null);
        } catch (GearmeshException $error) {
            return $error->reason === 'NOT_FOUND' ? null : throw $error;
        }
    }

    /**
     * @param Options $query
     * @return \Generator<int, array<mixed>> the pages of a list or a bulk change
     */
    public function pages(string $path, array $query, ?string $body): \Generator
    {
        do {
            $page = $this->client->connection->call($path, $query, $body, wait: 1)->json();
            yield $page;
            $query['page'] = (string) $page['next'];
        } while ($query['page'] !== '');
    }

    /** Returns the answer to the request that the last outcome has carried, if there was one and its job can begin. */
    private function claimNext(string $slot): ?Response
    {
        $next = $this->next[(int) getmypid()] ?? null;
        unset($this->next[(int) getmypid()]);
        if ($next === null) {
            return null;
        }
        $isClaimed = $next->claim($slot);
        if (!$isClaimed) {
            // The heartbeat may still use this id.
            array_shift($this->requestIds[$next->slot]);
            $next->withdraw();
        }
        Connection::confirm();
        return $isClaimed ? $next->answer : null;
    }

    /**
     * @param Options $query
     * @param list<string> $queues
     * @param ?Response $response an earlier answer to this request
     */
    private function request(array $query, array $queues, float $wait, ?Response $response): ?Response
    {
        $connection = $this->client->connection;
        if (Connection::hasPosted()) {
            // The request and the outcome share their wait for the disks. An empty answer may have overtaken the outcome.
            try {
                $response = $connection->start('lease', $query, '', '', 0)();
            } finally {
                Connection::confirm();
            }
        }
        if ($response === null || $response->status === 204) {
            $wait = array_intersect_key($this->retried, array_flip($queues)) === [] ? $wait : max($wait, self::RETRY_WAIT);
            $this->retried = array_diff_key($this->retried, array_flip($queues));
            do {
                // A longer wait would hide that the node is frozen.
                $response = $connection->call('lease', $query, wait: min($wait, 1));
            } while ($response->status === 204 && --$wait > 0);
        }
        if ($response->status !== 204 && $response->header('Gearmesh-Lease') === '') {
            throw new GearmeshException("HTTP_$response->status", 'the answer names no lease, so it is not from a node');
        }
        return $response->status === 204 ? null : $response;
    }
}
