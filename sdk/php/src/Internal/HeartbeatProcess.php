<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\GearmeshException;

/** The child of a worker. It extends the worker's leases, reports its death, and ends with it. `Heartbeat` calls the public methods. */
final class HeartbeatProcess
{
    /** The pipe is polled, so that a short job does not cost a switch between processes. */
    private const POLL_US = 50_000;
    /** A repeated request can return a lease that is about to end, so the first extension comes early. */
    private const FIRST_EXTENSION_SECONDS = 1;

    /** @var array<int, HeldJob> by lease token */
    private array $held = [];
    private ?Connection $connection = null;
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
            usleep(self::POLL_US);
        }
        foreach ($this->held as $job) {
            if ($job->hasTimedOut && $job->checkpoint !== null) {
                $this->call($job, 'checkpoint', [], $job->checkpoint);
            }
            match (true) {
                $job->hasTimedOut => $this->fail($job, 'TIMEOUT', 'the job exceeded its timeout, and the heartbeat killed its worker'),
                $this->fatalError !== null => $this->fail($job, 'FATAL_ERROR', $this->fatalError),
                default => $this->fail($job, 'WORKER_LOST', 'the worker exited or was killed during the job'),
            };
        }
    }

    /** @param array<string, string> $options */
    public function select(string $url, array $options): void
    {
        $this->connection = new Connection(new Settings($url, $options));
    }

    public function hold(int $token, string $id, string $prefix): void
    {
        assert($this->connection !== null);
        $this->held[$token] = new HeldJob($this->connection, $id, $token, $prefix, Connection::now() + self::FIRST_EXTENSION_SECONDS);
    }

    public function limit(int $token, float $seconds, ?string $checkpoint): void
    {
        if (isset($this->held[$token])) {
            $this->held[$token]->killAt = min($this->held[$token]->killAt, Connection::now() + $seconds);
            $this->held[$token]->checkpoint = $checkpoint;
        }
    }

    public function forbidRetry(int $token): void
    {
        if (isset($this->held[$token])) {
            $this->held[$token]->mayRetry = false;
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
        $lines = explode("\n", $this->unread . (string) stream_get_contents(STDIN));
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
        if (Connection::now() >= $job->killAt && !$job->hasTimedOut) {
            $job->hasTimedOut = true;
            $this->kill($job, 'has exceeded its timeout');
        } elseif (Connection::now() >= $job->extendAt) {
            $seconds = $job->connection->settings->seconds('lease');
            $job->extendAt = Connection::now() + $seconds / 3;
            if (!$this->call($job, 'extend', ['for' => "{$seconds}s"])) {
                $job->extendAt = INF;
                $this->kill($job, 'was cancelled, or has lost its lease and may run elsewhere');
            }
        }
    }

    /** Kills the worker unless it has finished the job in the meantime. */
    private function kill(HeldJob $job, string $why): void
    {
        if ($this->read() && isset($this->held[$job->token])) {
            $canKill = function_exists('posix_kill') && $this->workerPid !== 1;
            error_log("Gearmesh: {$job->prefix}job $job->id $why: " . ($canKill ? 'killing its worker' : 'its worker cannot be killed'));
            if ($canKill) {
                posix_kill($this->workerPid, 9);
            }
        }
    }

    /** The backoff of the cluster applies, so that a job that kills each worker leaves time for the other jobs. */
    private function fail(HeldJob $job, string $code, string $message): void
    {
        $this->call($job, 'fail', ['code' => $code, 'retry' => $job->mayRetry], $job->prefix . $message);
    }

    /**
     * Returns false if the lease has ended.
     *
     * @param array<string, scalar> $query
     */
    private function call(HeldJob $job, string $action, array $query, string $body = ''): bool
    {
        try {
            $job->connection->call("jobs/$job->id/$action", ['lease' => $job->token] + $query, $body);
        } catch (GearmeshException $error) {
            if ($error->reason === 'LEASE_LOST') {
                return false;
            }
            error_log("{$error->getMessage()} (in the call $action of the heartbeat for job $job->id)");
        }
        return true;
    }
}
