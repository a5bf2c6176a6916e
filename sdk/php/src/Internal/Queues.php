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

    /**
     * @var array<string, string> request ids without an open lease, by process and queues. They are used again: a frozen node can
     * execute a request long after the worker has left it, and the next request then gets that job.
     */
    private array $requestIds = [];

    public function __construct(private readonly Client $client)
    {
    }

    /** @return Options the options that a job or message sets for itself */
    public static function ownOptions(mixed $job): array
    {
        /** @var Options $options */
        $options = is_object($job) && method_exists($job, 'gearmeshOptions') ? $job->gearmeshOptions() : [];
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

    /** @param list<string> $queues in the order of their importance */
    public function lease(array $queues, bool $mayBlock): ?Lease
    {
        $settings = $this->client->connection->settings;
        $heartbeat = Heartbeat::ofThisProcess();
        $slot = implode("\n", [getmypid(), ...$queues]);
        $requestId = $this->requestIds[$slot] ??= Client::newId();
        $query = [
            'function' => array_values(array_unique($queues)),
            'ordered' => true,
            'for' => $settings->seconds('lease') . 's',
            'once' => $requestId,
            'worker' => sprintf('%s-%d', gethostname(), getmypid()),
        ];
        // A longer wait would hide that the node is frozen.
        $left = $mayBlock ? $settings->seconds('block_for') : 0;
        do {
            $response = $this->client->connection->call('lease', $query, wait: min($left, 1));
        } while ($response->status === 204 && --$left > 0);
        if ($response->status === 204) {
            return null;
        }
        unset($this->requestIds[$slot]);
        return new Lease($this->client->connection, $heartbeat, $response, function () use ($slot, $requestId): void {
            $this->requestIds[$slot] = $requestId;
        });
    }

    /** @return array{waiting: array<int>, scheduled: int, running: int, oldest_waiting_since: ?string} */
    public function counts(string $queue): array
    {
        /** @var array{waiting: array<int>, scheduled: int, running: int, oldest_waiting_since: ?string} */
        return $this->find('queues/' . rawurlencode($queue))?->json()
            ?? ['waiting' => [], 'scheduled' => 0, 'running' => 0, 'oldest_waiting_since' => null];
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
}
