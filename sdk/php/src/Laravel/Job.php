<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\GearmeshException;
use Gearmesh\Internal\Lease;
use Illuminate\Container\Container;
use Illuminate\Contracts\Cache\Repository as Cache;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Queue\MaxAttemptsExceededException;
use Illuminate\Queue\TimeoutExceededException;

/**
 * Laravel deletes a job after a success and after a failure, and a handler can throw after `delete` or `release`. These calls
 * therefore take effect when the handler has ended.
 *
 * @internal
 */
final class Job extends \Illuminate\Queue\Jobs\Job implements JobContract
{
    /** Seconds for Laravel's own handling of a timeout, which cannot run during a blocking call. */
    private const TIMEOUT_GRACE = 3;

    public ?\Throwable $error = null;
    private bool $isRunning = false;
    private int $delayMs = 0;

    /** @param bool $isInLoop true if a worker will ask for a further job, or report that it stops */
    public function __construct(
        private readonly Lease $lease,
        FailedCopies $copies,
        private readonly bool $isInLoop,
        Container $container,
        string $connectionName,
        string $queue,
    ) {
        $this->container = $container;
        $this->connectionName = $connectionName;
        $this->queue = $queue;
        // Other callers of `pop` may process the body without `fire`.
        if (!$isInLoop) {
            $lease->begin();
        }
        if ($lease->checkpoint?->body === FailedCopies::CHECKPOINT) {
            try {
                $copies->forgetRow($lease->id, (string) $this->uuid());
            } catch (\Throwable $error) {
                $container->make(ExceptionHandler::class)->report($error);
            }
        }
    }

    public function getJobId(): string
    {
        return $this->lease->id;
    }

    public function getRawBody(): string
    {
        return $this->failed ? FailedCopies::linked($this->lease->response->body, $this->lease->id) : $this->lease->response->body;
    }

    /** A release without an exception is a snooze in the cluster, but a try in Laravel. */
    public function attempts(): int
    {
        return $this->lease->attempt + (int) $this->lease->response->header('Gearmesh-Snoozes');
    }

    public function fire(): void
    {
        // The checkpoint is the number of a try that the heartbeat has killed.
        if ($this->lease->checkpoint?->body === (string) ($this->attempts() - 1) && ($this->countException() || $this->shouldFailOnTimeout())) {
            $class = class_exists(TimeoutExceededException::class) ? TimeoutExceededException::class : MaxAttemptsExceededException::class;
            $this->fail($error = new $class("{$this->resolveName()} has timed out."));
            throw $error;
        }
        // The pending alarm is the timeout that the worker has chosen for this job.
        $timeout = function_exists('pcntl_alarm') ? pcntl_alarm(0) : 0;
        if ($timeout > 0) {
            pcntl_alarm($timeout);
            $this->lease->killAfter($timeout + self::TIMEOUT_GRACE, (string) $this->attempts());
        }
        $this->isRunning = true;
        $this->lease->begin();
        try {
            parent::fire();
        } catch (\Throwable $error) {
            throw $this->error = $error;
        } finally {
            $this->isRunning = false;
            $this->settle();
        }
    }

    public function delete(): void
    {
        parent::delete();
        $this->lease->forbidRetry();
        $this->settle();
    }

    /** @param \DateTimeInterface|\DateInterval|int $delay */
    public function release(mixed $delay = 0): void
    {
        parent::release();
        $this->delayMs = (int) ($this->secondsUntil($delay) * 1000);
        $this->settle();
    }

    /** @param ?\Throwable $e */
    public function fail(mixed $e = null): void
    {
        $this->error = $e instanceof \Throwable ? $e : new ManuallyFailedException((string) $e);
        parent::fail($e);
    }

    /** A worker stops during a job only at its timeout, and then kills itself. */
    public function workerStops(): void
    {
        if ($this->isRunning) {
            $stack = (new \Exception())->getTraceAsString();
            $delayMs = $this->deleted ? null : ($this->released ? $this->delayMs : max(1_000, $this->lease->returnsInMs()));
            $this->report(fn () => $this->lease->fail('TIMEOUT', 'the job exceeded its timeout', $stack, $delayMs));
        }
    }

    /** Counts a timeout in the place where Laravel's worker does. Returns true if the job has reached its `maxExceptions`. */
    private function countException(): bool
    {
        if ($this->maxExceptions() === null) {
            return false;
        }
        [$cache, $key] = [$this->container->make(Cache::class), "job-exceptions:{$this->uuid()}"];
        $cache->add($key, 0, 86_400);
        $isReached = (int) $cache->increment($key) >= $this->maxExceptions();
        if ($isReached) {
            $cache->forget($key);
        }
        return $isReached;
    }

    private function settle(): void
    {
        if (!$this->lease->isOpen() || !$this->isDeletedOrReleased() || ($this->isRunning && !$this->failed)) {
            return;
        }
        $this->report(fn () => match (true) {
            $this->failed => $this->failFinally($this->error ?? new ManuallyFailedException()),
            $this->error !== null && $this->released => $this->lease->failWith($this->error, $this->delayMs, wantsNext: $this->isInLoop),
            $this->error !== null => $this->lease->failWith($this->error, null),
            $this->released => $this->lease->snooze($this->delayMs),
            default => $this->lease->done($this->isInLoop ? $this->report(...) : null),
        });
    }

    private function failFinally(\Throwable $error): void
    {
        $this->lease->liftLimit();
        // Laravel does not know why the previous try has ended its worker.
        $cause = !$this->isRunning && $error instanceof MaxAttemptsExceededException ? $this->lease->previousError() : '';
        try {
            $this->lease->saveCheckpoint(FailedCopies::CHECKPOINT, '');
        } finally {
            $this->lease->failWith($error, null, $cause);
        }
    }

    /**
     * Logs an error of the call instead of throwing it, because Laravel would take it for a failure of the job. The time of the call
     * does not count towards the job's timeout.
     *
     * @param \Closure(): void $outcome
     */
    private function report(\Closure $outcome): void
    {
        $secondsLeft = function_exists('pcntl_alarm') ? pcntl_alarm(0) : 0;
        try {
            $outcome();
        } catch (GearmeshException $error) {
            $message = "The outcome of job {$this->lease->id} was not confirmed, so it may run again. {$error->getMessage()}";
            $this->container->make(ExceptionHandler::class)->report(new \RuntimeException($message, 0, $error));
        } finally {
            if ($secondsLeft > 0) {
                pcntl_alarm($secondsLeft);
            }
        }
    }
}
