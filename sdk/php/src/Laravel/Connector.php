<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Queue\Connectors\ConnectorInterface;

/** @internal */
final class Connector implements ConnectorInterface
{
    public function __construct(private readonly Dispatcher $events)
    {
    }

    /** @param array<mixed> $config */
    public function connect(#[\SensitiveParameter] array $config): Queue
    {
        $client = new Client((string) ($config['url'] ?? ''), $config);
        // `queue:work` reads only the key `queue`, so it would not see the jobs.
        if (isset($client->connection->settings->options['queue_name'])) {
            throw new \InvalidArgumentException("Gearmesh: remove the queue from the URL, and set 'queue' in config/queue.php");
        }
        return new Queue($client, (string) ($config['queue'] ?? 'default'), (bool) ($config['after_commit'] ?? false), $this->events);
    }
}
