<?php

declare(strict_types=1);

namespace App;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\Events;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;

/** Notes the events of each job as `NAME: EVENT`, and ends a worker whose queues are drained. As an object, it is a callback. */
final class LaravelObserver
{
    public const DRAINED = 42;

    public function __construct(private readonly string $line)
    {
    }

    public function __invoke(): void
    {
        Script::note($this->line);
    }

    public static function listen(): void
    {
        $wasBusy = false;
        Event::listen('Illuminate\Queue\Events\Job*', function (string $name, array $arguments) use (&$wasBusy): void {
            [$event] = $arguments;
            $job = $event->job ?? null;
            if ($job instanceof Task) {
                Script::note("$job->name: " . class_basename($name));
            } elseif ($job instanceof Job && !$event instanceof Events\JobRetryRequested) {
                $wasBusy = true;
                $error = isset($event->exception) && is_object($event->exception) ? ' ' . class_basename($event->exception) : '';
                Script::note(self::nameIn($job->getRawBody()) . ': ' . class_basename($name) . " try {$job->attempts()} in {$job->getQueue()}$error");
                $event instanceof Events\JobProcessed && Script::afterwards();
            }
        });
        Event::listen(function (Events\Looping $event) use (&$wasBusy): void {
            if (!$wasBusy && array_sum(array_map(Queue::size(...), explode(',', $event->queue))) === 0) {
                exit(self::DRAINED);
            }
            $wasBusy = false;
        });
    }

    public static function nameIn(string $payload): string
    {
        return unserialize(json_decode($payload)->data->command)->name;
    }
}
