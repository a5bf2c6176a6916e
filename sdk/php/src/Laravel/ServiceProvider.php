<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Illuminate\Contracts\Config\Repository;
use Illuminate\Queue\Events\Looping;
use Illuminate\Queue\QueueManager;

/** Adds the queue driver `gearmesh`, and a connection of that name unless the application has one. */
final class ServiceProvider extends \Illuminate\Support\ServiceProvider
{
    public function register(): void
    {
        $config = $this->app->make(Repository::class);
        // `config:cache` stores this connection with the values of the variables.
        if (!$config->has('queue.connections.gearmesh')) {
            $place = ['url' => env('GEARMESH_URL', 'gearmesh://127.0.0.1'), 'namespace' => env('GEARMESH_NAMESPACE') ?: null];
            $config->set('queue.connections.gearmesh', ['driver' => 'gearmesh', 'queue' => 'default'] + $place);
        }
        $this->callAfterResolving('queue', function (QueueManager $manager) use ($config): void {
            $manager->addConnector('gearmesh', fn (): Connector => $this->app->make(Connector::class));
            // A listener of the connection itself would miss the first round, in which the connection is opened.
            $manager->looping(static function (Looping $event) use ($manager, $config): void {
                $isOwn = $config->get("queue.connections.$event->connectionName.driver") === 'gearmesh';
                $queue = $isOwn ? $manager->connection($event->connectionName) : null;
                if ($queue instanceof Queue) {
                    $queue->beginRound($event->queue);
                }
            });
        });
    }
}
