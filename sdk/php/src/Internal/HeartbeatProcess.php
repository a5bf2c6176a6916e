<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\GearmeshException;

/**
 * The child of a worker. It extends the worker's leases, and repeats outcomes that the worker has not confirmed. When the worker ends,
 * it fails the jobs that have begun, releases those that have not, and ends too. `Heartbeat` calls the public methods.
 */
final class HeartbeatProcess
{
    /** The pipe is polled, so that a short job does not cost a switch between processes. */
    private const POLL_US = 50_000;
    /** After this many bytes, the pipe is read again soon, because a full pipe stops the worker. */
    private const BUSY_BYTES = 16_384;
    /** Time until the first extension, repetition or withdrawal. A repeated request can return a lease that is about to end. */
    private const FIRST_CALL_SECONDS = 1;

    /** @var array<int, HeldJob> by lease token */
    private array $held = [];
    /**
     * @var array<string, array{Connection, array<string, scalar|list<string>>, float}> requests for a job that has not begun, by their
     * id. The number is the time of their withdrawal.
     */
    private array $requests = [];
    /** @var array<string, Connection> by their settings */
    private array $connections = [];
    private ?Connection $connection = null;
    private bool $isBusy = false;
    /** An incomplete line from the worker. */
    private string $unread = '';
    private bool $hasStopped = false;
    private ?string $fatalError = null;

    public function __construct(private readonly int $workerPid)
    {
    }

    public function run(): void
    {
        stream_set_blocking(STDIN, false);
        while ($this->read()) {
            foreach ($this->held as $job) {
                $this->serve($job);
            }
            $this->withdrawUnclaimed();
            usleep($this->isBusy ? 1_000 : self::POLL_US);
        }
        foreach ($this->held as $job) {
            if ($job->outcome !== null) {
                $this->repeat($job, (int) ceil($job->repeatUntil - Connection::now()));
                continue;
            }
            if ($job->hasTimedOut && $job->checkpoint !== null) {
                $this->call($job, 'checkpoint', [], $job->checkpoint);
            }
            match (true) {
                $job->hasTimedOut => $this->fail($job, 'TIMEOUT', 'the job exceeded its timeout, and the heartbeat killed its worker'),
                $this->fatalError !== null => $this->fail($job, 'FATAL_ERROR', $this->fatalError),
                // The job goes to the end of its queue, because it may have crashed a listener of the worker.
                !$job->hasBegun && !$this->hasStopped => $this->call($job, 'release', [], 'NOT_STARTED'),
                default => $this->fail($job, 'WORKER_LOST', 'the worker exited or was killed during the job'),
            };
        }
        foreach ($this->requests as [$connection, $query, $withdrawAt]) {
            $this->withdraw($connection, $query, $withdrawAt === INF ? $this->fatalError : null);
        }
    }

    /** @param array<string, string> $options */
    public function select(string $url, array $options): void
    {
        $this->connection = $this->connections[serialize([$url, $options])] ??= new Connection(new Settings($url, $options));
    }

    /**
     * @param ?array<string, scalar|list<string>> $query null if the request has ended without a job
     * @param bool $isClaimed false if the worker does not wait for the job yet
     */
    public function request(string $requestId, ?array $query, bool $isClaimed = true): void
    {
        assert($this->connection !== null);
        if ($query === null) {
            unset($this->requests[$requestId]);
        } else {
            $this->requests[$requestId] = [$this->connection, $query, $isClaimed ? INF : Connection::now() + self::FIRST_CALL_SECONDS];
        }
    }

    /** The worker has received the job of a request. */
    public function hold(string $requestId, int $token, string $id, string $prefix, int $retryAfter): void
    {
        $now = Connection::now();
        $this->held[$token] = new HeldJob($this->requests[$requestId][0], $id, $token, $prefix, $now + self::FIRST_CALL_SECONDS, $now + $retryAfter);
        unset($this->requests[$requestId]);
    }

    /** @param array<string, scalar|null> $query */
    public function settle(int $token, string $action, array $query, string $bodyBase64): void
    {
        $job = $this->held[$token];
        $job->outcome = [$action, $query, (string) base64_decode($bodyBase64)];
        $job->dueAt = Connection::now() + self::FIRST_CALL_SECONDS;
        $job->repeatUntil = Connection::now() + Connection::OUTCOME_TIMEOUT;
    }

    public function begin(int $token): void
    {
        if (isset($this->held[$token])) {
            $this->held[$token]->hasBegun = true;
        }
    }

    public function limit(int $token, float $seconds, ?string $checkpoint): void
    {
        if (isset($this->held[$token])) {
            $this->held[$token]->killAt = min($this->held[$token]->killAt, Connection::now() + $seconds);
            $this->held[$token]->checkpoint = $checkpoint;
        }
    }

    public function liftLimit(int $token): void
    {
        if (isset($this->held[$token])) {
            $this->held[$token]->killAt = INF;
        }
    }

    public function forbidRetry(int $token): void
    {
        if (isset($this->held[$token])) {
            $this->held[$token]->mayRetry = false;
            $this->begin($token);
        }
    }

    public function forget(int $token): void
    {
        unset($this->held[$token]);
    }

    public function abandon(int $token): void
    {
        $this->fail($this->held[$token], 'NO_OUTCOME', 'the worker exited or dropped the job without an outcome');
        $this->forget($token);
    }

    public function stop(?string $fatalError): void
    {
        $this->hasStopped = true;
        $this->fatalError = $fatalError;
    }

    /** Executes the calls in the pipe. Returns false once the worker has ended. */
    private function read(): bool
    {
        // A forked child of the worker keeps the pipe open.
        $isOrphan = function_exists('posix_getppid') && posix_getppid() !== $this->workerPid;
        $bytes = (string) stream_get_contents(STDIN);
        $this->isBusy = strlen($bytes) >= self::BUSY_BYTES;
        $lines = explode("\n", $this->unread . $bytes);
        $this->unread = array_pop($lines);
        foreach ($lines as $line) {
            /** @var array{string, list<mixed>} $call */
            $call = json_decode($line, true);
            $this->{$call[0]}(...$call[1]);
        }
        return !$isOrphan && !$this->hasStopped && !feof(STDIN);
    }

    private function serve(HeldJob $job): void
    {
        $now = Connection::now();
        if ($job->outcome === null && $now >= $job->killAt && !$job->hasTimedOut) {
            $job->hasTimedOut = true;
            $this->kill($job, 'has exceeded its timeout');
        } elseif ($now >= $job->dueAt && $job->outcome !== null) {
            $this->repeat($job, 0);
        } elseif ($now >= $job->dueAt) {
            $seconds = $job->connection->settings->seconds('lease');
            $job->dueAt = $now + $seconds / 3;
            if ($this->call($job, 'extend', ['for' => max($seconds, (int) ceil($job->returnsAt - $now)) . 's']) === 'LEASE_LOST') {
                $job->dueAt = INF;
                $this->kill($job, 'was cancelled, or has lost its lease and may run elsewhere');
            }
        }
    }

    /** Kills the worker unless it has finished the job in the meantime. */
    private function kill(HeldJob $job, string $why): void
    {
        if ($this->read() && $job->outcome === null && isset($this->held[$job->token])) {
            $canKill = function_exists('posix_kill') && $this->workerPid !== 1;
            error_log("Gearmesh: {$job->prefix}job $job->id $why: " . ($canKill ? 'killing its worker' : 'its worker cannot be killed'));
            if ($canKill) {
                posix_kill($this->workerPid, 9);
            }
        }
    }

    private function repeat(HeldJob $job, int $timeoutMin): void
    {
        assert($job->outcome !== null);
        [$action, $query, $body] = $job->outcome;
        if (!in_array($this->call($job, $action, $query, $body, $timeoutMin), Connection::TEMPORARY, true)) {
            $this->forget($job->token);
        }
    }

    /** Without a delay, the backoff of the cluster applies, so that a job that kills each worker leaves time for the other jobs. */
    private function fail(HeldJob $job, string $code, string $message): void
    {
        $delayMs = (int) (($job->returnsAt - Connection::now()) * 1000);
        $after = $job->mayRetry && $delayMs > 0 ? "{$delayMs}ms" : null;
        $this->call($job, 'fail', ['code' => $code, 'retry' => $job->mayRetry, 'after' => $after], $job->prefix . $message);
    }

    private function withdrawUnclaimed(): void
    {
        foreach ($this->requests as $id => [$connection, $query, $withdrawAt]) {
            // The pipe can have a claim by now.
            if (Connection::now() >= $withdrawAt && $this->read() && ($this->requests[$id][2] ?? null) === $withdrawAt) {
                unset($this->requests[$id]);
                $this->withdraw($connection, $query, null);
            }
        }
    }

    /**
     * Gets the job of a request, if there is one, and returns it to its queue.
     *
     * @param array<string, scalar|list<string>> $query
     */
    private function withdraw(Connection $connection, array $query, ?string $fatalError): void
    {
        try {
            $answer = $connection->call('lease', $query);
        } catch (GearmeshException $error) {
            error_log("{$error->getMessage()} (in the call lease of the heartbeat)");
            return;
        }
        $job = new HeldJob($connection, $answer->header('Gearmesh-Job'), (int) $answer->header('Gearmesh-Lease'), '', 0, 0);
        if ($job->id !== '') {
            // A payload that exceeds the memory limit would end one worker after another, so that attempt counts.
            $fatalError === null ? $this->call($job, 'release', [], 'KEEP_PLACE') : $this->fail($job, 'FATAL_ERROR', $fatalError);
        }
    }

    /**
     * Returns the reason of the error, or null after a success.
     *
     * @param array<string, scalar|null> $query
     */
    private function call(HeldJob $job, string $action, array $query, string $body = '', int $timeoutMin = 0): ?string
    {
        try {
            $job->connection->call("jobs/$job->id/$action", ['lease' => $job->token] + $query, $body, timeoutMin: $timeoutMin);
            return null;
        } catch (GearmeshException $error) {
            if ($error->reason !== 'LEASE_LOST') {
                error_log("{$error->getMessage()} (in the call $action of the heartbeat for job $job->id)");
            }
            return $error->reason;
        }
    }
}
