<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\GearmeshException;

/** One attempt of a job. The heartbeat extends it until its first outcome; later outcomes are ignored. */
final class Lease
{
    /** Seconds for which an outcome is repeated. Giving up would run the job again. */
    private const OUTCOME_TIMEOUT = 60;

    /** @var array<int, string> ids of the jobs that this process runs, by the object id of their lease */
    public static array $running = [];

    public readonly string $id;
    public readonly string $queue;
    public readonly int $attempt;
    /** @var array<string, string> */
    public readonly array $metadata;
    private readonly int $token;
    /** Begins each error message, so that failures are shown and grouped with the class of their job. */
    private readonly string $prefix;
    private bool $isOpen = true;

    /** @param \Closure(): void $ended called when the cluster has accepted the outcome */
    public function __construct(
        private readonly Connection $connection,
        private readonly Heartbeat $heartbeat,
        public readonly Response $response,
        private readonly \Closure $ended,
    ) {
        $this->id = $response->header('Gearmesh-Job');
        $this->token = (int) $response->header('Gearmesh-Lease');
        $this->queue = rawurldecode($response->header('Gearmesh-Function'));
        $this->attempt = (int) $response->header('Gearmesh-Attempt');
        $metadata = [];
        foreach (array_filter(explode('&', $response->header('Gearmesh-Meta'))) as $pair) {
            [$name, $value] = array_map(rawurldecode(...), explode('=', $pair));
            $metadata[$name] = $value;
        }
        $this->metadata = $metadata;
        $this->prefix = ($metadata['class'] ?? '') === '' ? '' : "$metadata[class]: ";
        self::$running[spl_object_id($this)] = $this->id;
        $heartbeat->select($connection->settings);
        $heartbeat->send('hold', $this->token, $this->id, $this->prefix);
        $this->killAfter((int) $response->header('Gearmesh-Run-Timeout-Ms') / 1000);
    }

    public function __destruct()
    {
        unset(self::$running[spl_object_id($this)]);
        if ($this->isOpen) {
            $this->heartbeat->send('abandon', $this->token);
        }
    }

    /** Lets the heartbeat kill this process if the attempt lasts longer, and then store the checkpoint. 0: no limit. */
    public function killAfter(float $seconds, ?string $checkpoint = null): void
    {
        if ($seconds > 0) {
            $this->heartbeat->send('limit', $this->token, $seconds, $checkpoint);
        }
    }

    /** If this process dies from now on, the job fails instead of running again. */
    public function forbidRetry(): void
    {
        $this->heartbeat->send('forbidRetry', $this->token);
    }

    public function checkpoint(): ?Response
    {
        return $this->response->header('Gearmesh-Checkpoint') === '' ? null : $this->call('checkpoint', [], null);
    }

    public function saveCheckpoint(string $value, string $type): void
    {
        $this->call('checkpoint', [], $value, $type);
    }

    public function done(): void
    {
        $this->end('done', []);
    }

    public function snooze(int $delayMs): void
    {
        $this->end('snooze', ['after' => max(0, $delayMs) . 'ms']);
    }

    /** @param ?int $retryMs delay before the next attempt; null: the job fails */
    public function fail(string $code, string $message, string $stack, ?int $retryMs): void
    {
        $this->end('fail', [
            'code' => $code,
            'message-bytes' => strlen($this->prefix . $message),
            'retry' => $retryMs !== null,
            // 0 would select the backoff of the cluster.
            'after' => $retryMs === null ? null : max(1, $retryMs) . 'ms',
        ], $this->prefix . $message . $stack);
    }

    public function failWith(\Throwable $error, ?int $retryMs, string $addition = ''): void
    {
        $this->fail(get_debug_type($error), $error->getMessage() . $addition, (string) $error, $retryMs);
    }

    /** Ends the job without listing it among the failures. */
    public function cancel(string $reason, string $log): void
    {
        $this->call('log', [], $log);
        $this->connection->call("jobs/$this->id/cancel", ['grace' => '10m'], $reason, timeoutMin: self::OUTCOME_TIMEOUT);
        $this->end('release', []);
    }

    /** Returns a sentence with the error of the previous attempt; '' if there is none, or if this worker cannot read it. */
    public function previousError(): string
    {
        try {
            /** @var ?array{code: string, message: string} $error */
            $error = $this->attempt > 1 ? $this->connection->call("jobs/$this->id", [], null)->json()['error'] : null;
        } catch (GearmeshException) {
            return '';
        }
        return $error === null ? '' : " Before: $error[code]: " . str_replace($this->prefix, '', $error['message']);
    }

    /**
     * @param array<string, scalar|null> $query
     * @throws GearmeshException
     */
    private function end(string $action, array $query, string $body = ''): void
    {
        if (!$this->isOpen) {
            return;
        }
        $this->isOpen = false;
        unset(self::$running[spl_object_id($this)]);
        // This comes first, because the heartbeat kills a worker that holds an ended lease.
        $this->heartbeat->send('forget', $this->token);
        $this->call($action, $query, $body);
        ($this->ended)();
    }

    /** @param array<string, scalar|null> $query */
    private function call(string $action, array $query, ?string $body, string $type = ''): Response
    {
        $query['lease'] = $this->token;
        return $this->connection->call("jobs/$this->id/$action", $query, $body, $type, timeoutMin: self::OUTCOME_TIMEOUT);
    }
}
