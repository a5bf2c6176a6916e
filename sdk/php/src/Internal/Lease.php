<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\GearmeshException;

/**
 * One attempt of a job. The heartbeat extends it until its first outcome; later outcomes are ignored.
 *
 * @phpstan-import-type Query from Connection
 */
final class Lease
{
    /** Bytes of an outcome that the heartbeat gets. The cluster stores no more of a stack. */
    private const OUTCOME_BYTES = 16_384;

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
    private readonly float $returnsAt;
    private bool $isOpen = true;

    /**
     * @param int $retryAfter seconds from now in which the job does not run again if its worker dies
     * @param \Closure(?int): void $ended called when the cluster has accepted the outcome, with the delay of a retry
     * @param \Closure(?int): ?NextRequest $next returns the request that an outcome carries, given the delay of a retry
     */
    public function __construct(
        private readonly Connection $connection,
        private readonly Heartbeat $heartbeat,
        public readonly Response $response,
        public readonly ?Response $checkpoint,
        string $requestId,
        int $retryAfter,
        private readonly \Closure $ended,
        private readonly \Closure $next,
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
        $this->returnsAt = Connection::now() + $retryAfter;
        $heartbeat->send('hold', $requestId, $this->token, $this->id, $this->prefix, $retryAfter);
        $this->killAfter((int) $response->header('Gearmesh-Run-Timeout-Ms') / 1000);
    }

    public function __destruct()
    {
        unset(self::$running[spl_object_id($this)]);
        if ($this->isOpen) {
            $this->heartbeat->send('abandon', $this->token);
        }
    }

    /** From now on, a kill of this process uses up the attempt. */
    public function begin(): void
    {
        $this->heartbeat->send('begin', $this->token);
    }

    /** Lets the heartbeat kill this process if the attempt lasts longer, and then store the checkpoint. 0: no limit. */
    public function killAfter(float $seconds, ?string $checkpoint = null): void
    {
        if ($seconds > 0) {
            $this->heartbeat->send('limit', $this->token, $seconds, $checkpoint);
        }
    }

    /** The handler has ended, so no time limit applies to the calls that precede its outcome. */
    public function liftLimit(): void
    {
        $this->heartbeat->send('liftLimit', $this->token);
    }

    /** If this process dies from now on, the job fails instead of running again. */
    public function forbidRetry(): void
    {
        $this->heartbeat->send('forbidRetry', $this->token);
    }

    /** Returns false once the attempt has an outcome. */
    public function isOpen(): bool
    {
        return $this->isOpen;
    }

    /** Returns the time until the job may run again if this process dies. */
    public function returnsInMs(): int
    {
        return (int) (($this->returnsAt - Connection::now()) * 1000);
    }

    public function saveCheckpoint(string $value, string $type): void
    {
        $this->call('checkpoint', [], $value, $type);
    }

    /** @param ?\Closure(\Closure(): void): void $guard if given, only `Connection::confirm` waits for the answer, inside this function */
    public function done(?\Closure $guard = null): void
    {
        if ($guard === null) {
            $this->end('done', []);
        } elseif ($this->close('done', [], '')) {
            $next = ($this->next)(null);
            $finish = fn (\Closure $answer): mixed => $next === null ? $answer() : $next->finish($answer);
            $then = fn (\Closure $answer) => $guard(fn () => $this->confirm(fn (): mixed => $finish($answer), null));
            $query = ['lease' => $this->token] + ($next?->options() ?? []);
            $this->connection->post("jobs/$this->id/done", $query, Connection::OUTCOME_TIMEOUT, $then);
        }
    }

    public function snooze(int $delayMs): void
    {
        $this->end('snooze', ['after' => max(0, $delayMs) . 'ms']);
    }

    /**
     * @param ?int $retryMs delay before the next attempt; null: the job fails
     * @param bool $wantsNext true if the worker usually asks for another job at once
     */
    public function fail(string $code, string $message, string $stack, ?int $retryMs, bool $wantsNext = false): void
    {
        $this->end('fail', [
            'code' => $code,
            'message-bytes' => strlen($this->prefix . $message),
            'retry' => $retryMs !== null,
            // 0 would select the backoff of the cluster.
            'after' => $retryMs === null ? null : max(1, $retryMs) . 'ms',
        ], $this->prefix . $message . $stack, $retryMs, $wantsNext);
    }

    public function failWith(\Throwable $error, ?int $retryMs, string $addition = '', bool $wantsNext = false): void
    {
        $this->fail(get_debug_type($error), $error->getMessage() . $addition, (string) $error, $retryMs, $wantsNext);
    }

    /** Ends the job without listing it among the failures. */
    public function cancel(string $reason, string $log): void
    {
        $this->call('log', [], $log);
        $this->connection->call("jobs/$this->id/cancel", ['grace' => '10m'], $reason, timeoutMin: Connection::OUTCOME_TIMEOUT);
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
    private function end(string $action, array $query, string $body = '', ?int $retryMs = null, bool $wantsNext = false): void
    {
        if ($this->close($action, $query, $body)) {
            $next = $wantsNext ? ($this->next)($retryMs) : null;
            $call = fn (): Response => $this->call($action, $query + ($next?->options() ?? []), $body);
            $this->confirm(fn (): mixed => $next === null ? $call() : $next->finish($call), $retryMs);
        }
    }

    /**
     * Passes the outcome to the heartbeat, which sends it if this process is killed. Returns false if it is not the first one.
     *
     * @param array<string, scalar|null> $query
     */
    private function close(string $action, array $query, string $body): bool
    {
        if (!$this->isOpen) {
            return false;
        }
        $this->isOpen = false;
        unset(self::$running[spl_object_id($this)]);
        $cut = isset($query['message-bytes']) ? ['message-bytes' => min((int) $query['message-bytes'], self::OUTCOME_BYTES)] : [];
        $this->heartbeat->send('settle', $this->token, $action, $cut + $query, base64_encode(substr($body, 0, self::OUTCOME_BYTES)));
        return true;
    }

    /** @param \Closure(): mixed $answer waits for the answer to the outcome */
    private function confirm(\Closure $answer, ?int $retryMs): void
    {
        try {
            $answer();
        } catch (GearmeshException $error) {
            // The lease continues after a rejected outcome.
            if ($error->reason !== 'INVALID_FIELD') {
                throw $error;
            }
            $this->call('fail', ['code' => 'OUTCOME_REJECTED'], $this->prefix . $error->getMessage());
        }
        $this->heartbeat->send('forget', $this->token);
        ($this->ended)($retryMs);
    }

    /** @param Query $query */
    private function call(string $action, array $query, ?string $body, string $type = ''): Response
    {
        $query['lease'] = $this->token;
        return $this->connection->call("jobs/$this->id/$action", $query, $body, $type, timeoutMin: Connection::OUTCOME_TIMEOUT);
    }
}
