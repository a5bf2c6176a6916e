<?php

declare(strict_types=1);

// The console of Laravel. `artisan.php eval CODE` runs code.
require 'Illuminate/autoload.php';
// The PHP of conda-forge has no extension for Redis.
class_exists('Redis') || @include 'Predis/autoload.php';
require __DIR__ . '/vendor/autoload.php';

$app = new Illuminate\Foundation\Application(__DIR__);
$app->singleton(Illuminate\Contracts\Console\Kernel::class, Illuminate\Foundation\Console\Kernel::class);
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
$app->afterBootstrapping(Illuminate\Foundation\Bootstrap\LoadConfiguration::class, function ($app): void {
    $state = getenv('STATE');
    $app['config']->set([
        'logging' => ['default' => 'stderr', 'channels' => ['stderr' => ['driver' => 'errorlog']]],
        'cache' => ['default' => 'file', 'stores' => ['file' => ['driver' => 'file', 'path' => "$state/cache"]]],
        'database' => [
            'default' => 'sqlite',
            'connections' => ['sqlite' => ['driver' => 'sqlite', 'database' => "$state/database"]],
            'redis' => [
                'client' => class_exists('Redis') ? 'phpredis' : 'predis',
                'options' => ['prefix' => $state],
                'default' => ['host' => '127.0.0.1', 'port' => getenv('REDIS_PORT')],
            ],
        ],
        'queue' => [
            'default' => getenv('QUEUE_CONNECTION'),
            // CONNECTIONS has the connections of config/queue.php in JSON.
            'connections' => json_decode(getenv('CONNECTIONS') ?: '{"redis": {"driver": "redis", "queue": "default"}}', true),
            'failed' => ['driver' => getenv('FAILED_DRIVER') ?: 'database-uuids', 'database' => 'sqlite', 'table' => 'failed_jobs'],
        ],
    ]);
    (new PDO("sqlite:$state/database"))->exec('
        create table if not exists failed_jobs (id integer primary key, uuid, connection, queue, payload, exception, failed_at);
        create table if not exists job_batches (
            id, name, total_jobs, pending_jobs, failed_jobs, failed_job_ids, options, cancelled_at, created_at, finished_at
        )');
});
$app->booted(fn () => getenv('OBSERVE') && App\LaravelObserver::listen());
$kernel = $app->make(Illuminate\Contracts\Console\Kernel::class);
if ($argv[1] !== 'eval') {
    exit($kernel->handle(new Symfony\Component\Console\Input\ArgvInput(), new Symfony\Component\Console\Output\ConsoleOutput()));
}
$kernel->bootstrap();
// The handler of Laravel 8 exits with 0.
set_exception_handler(null);
eval('use App\{LaravelObserver, Script, Task}; use Illuminate\Support\Facades\{Bus, DB, Queue};' . "$argv[2];");
