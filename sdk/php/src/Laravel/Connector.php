<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Illuminate\Contracts\Config\Repository;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Queue\Connectors\ConnectorInterface;

/** @internal */
final class Connector implements ConnectorInterface
{
    private const LEASE_SECONDS_MAX = 86_400;
    private const OWN_KEYS = ['driver', 'url', 'queue', 'after_commit', 'retry_after'];

    public function __construct(private readonly Dispatcher $events, private readonly Repository $settings)
    {
    }

    /** @param array<mixed> $config */
    public function connect(#[\SensitiveParameter] array $config): Queue
    {
        $client = new Client((string) ($config['url'] ?? ''), array_diff_key($config, array_flip(self::OWN_KEYS)));
        $client->connection->settings->requireNamespace();
        // `queue:work` reads only the key `queue`, so it would not see the jobs.
        if (isset($client->connection->settings->options['queue_name'])) {
            throw new \InvalidArgumentException("Gearmesh: remove the queue from the URL, and set 'queue' in config/queue.php");
        }
        $queue = (string) ($config['queue'] ?? 'default');
        return new Queue($client, $queue, (bool) ($config['after_commit'] ?? false), $this->retryAfter($config), $this->events);
    }

    /**
     * The locks of an application expire before its `retry_after`, and a job that returned earlier would meet its own lock. An
     * application that has changed only QUEUE_CONNECTION has that value in its previous connection.
     *
     * @param array<mixed> $config
     */
    private function retryAfter(array $config): int
    {
        $previous = fn (string $name): int => (int) $this->settings->get("queue.connections.$name.retry_after");
        return min((int) ($config['retry_after'] ?? max($previous('redis'), $previous('database'))), self::LEASE_SECONDS_MAX);
    }
}
