<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\GearmeshException;

/**
 * Sends calls of the HTTP API to one node, and moves to the next when it fails. Every call must be safe to repeat.
 *
 * @phpstan-type Query array<string, scalar|list<string>|null>
 */
final class Connection
{
    /** Seconds of silence after which a node is left. They double while all nodes are that slow. */
    private const PATIENCE = 1.0;
    /** Seconds from which a failure is worth avoiding in other processes. */
    private const SLOW_FAILURE = 0.2;
    /** Each such part of a body adds a second, in which the cluster stores it. */
    private const BYTES_PER_SECOND = 4_000_000;
    /** Seconds for which an outcome is repeated. Giving up would run the job again. */
    public const OUTCOME_TIMEOUT = 60;
    public const TEMPORARY = ['UNAVAILABLE', 'NO_LEADER', 'SHUTTING_DOWN', 'OUTCOME_UNKNOWN', 'CANCELLED'];

    /** @var array<int, \Closure(): mixed> by process id: waits for the answer to the call that `post` has sent */
    private static array $unconfirmed = [];

    /** Seconds by which the clock of the cluster is ahead. It changes when a call that was never applied is rejected for its id. */
    public float $clockLead = 0.0;
    private readonly Nodes $nodes;
    /** @var array<int, array<int, \CurlMultiHandle>> open connections by process id: a forked child must not use those of its parent */
    private array $pools = [];

    public function __construct(public readonly Settings $settings)
    {
        $this->nodes = new Nodes($settings->origins);
    }

    /** Monotonic time in seconds. */
    public static function now(): float
    {
        return (float) hrtime(true) / 1e9;
    }

    public static function hasPosted(): bool
    {
        return isset(self::$unconfirmed[(int) getmypid()]);
    }

    /** Waits for the answer to the call that this process has posted, if there is one. */
    public static function confirm(): void
    {
        $confirm = self::$unconfirmed[(int) getmypid()] ?? null;
        unset(self::$unconfirmed[(int) getmypid()]);
        if ($confirm !== null) {
            $confirm();
        }
    }

    /**
     * @param Query $query
     * @param ?string $body null for GET
     * @param float $wait seconds for which the node may wait on purpose
     * @param int $timeoutMin lower bound for the option `timeout`
     * @throws GearmeshException
     */
    public function call(string $path, array $query, ?string $body = '', string $type = '', float $wait = 0, int $timeoutMin = 0): Response
    {
        self::confirm();
        return $this->start($path, $query, $body, $type, $wait, $timeoutMin)();
    }

    /**
     * Sends a call without waiting. `confirm`, which every later `call` of the process begins with, passes its end to `$then`.
     *
     * @param Query $query
     * @param \Closure(\Closure(): Response): mixed $then
     */
    public function post(string $path, array $query, int $timeoutMin, \Closure $then): void
    {
        self::confirm();
        $finish = $this->start($path, $query, '', '', 0, $timeoutMin, pool: 1);
        self::$unconfirmed[(int) getmypid()] = static fn () => $then($finish);
    }

    /**
     * Sends a call, which can overtake a posted one.
     *
     * @param Query $query
     * @param int $pool calls that run at the same time need different numbers
     * @return \Closure(): Response waits for the answer, and repeats the call if necessary
     */
    public function start(string $path, array $query, ?string $body, string $type, float $wait, int $timeoutMin = 0, int $pool = 0): \Closure
    {
        $query += ['namespace' => $this->settings->options['namespace'] ?? null, 'wait' => $wait > 0 ? (int) ($wait * 1000) . 'ms' : null];
        $target = "/v1/$path?" . self::encode($query);
        $send = fn (float $patience): Transfer => new Transfer(
            $this->pools[(int) getmypid()][$pool] ??= curl_multi_init(),
            $this->settings,
            $this->nodes->current(),
            $target,
            $body,
            $type,
            $patience,
            $wait + strlen($body ?? '') / self::BYTES_PER_SECOND,
        );
        $sentAt = self::now();
        $first = $send(self::PATIENCE);
        $timeout = max($this->settings->seconds('timeout'), $timeoutMin);
        $jobId = isset($query['id']) && is_string($query['id']) ? $query['id'] : null;
        return fn (): Response => $this->finish($first, $send, $sentAt, $timeout, $body !== null, $jobId);
    }

    /**
     * @param array<string, mixed> $options
     * @return array<string, list<string>> the values of each option that is not null. As texts, numbers keep all their digits in JSON too.
     */
    public static function texts(array $options): array
    {
        $texts = [];
        foreach (array_filter($options, static fn (mixed $values): bool => $values !== null) as $name => $values) {
            $texts[$name] = array_map(static fn (mixed $value): string => match (true) {
                is_string($value), $value instanceof \Stringable => (string) $value,
                is_scalar($value) => json_encode($value, JSON_THROW_ON_ERROR),
                default => throw new \InvalidArgumentException("Gearmesh: the option $name must be a string, a number or a bool"),
            }, is_array($values) && array_is_list($values) ? $values : [$values]);
        }
        return $texts;
    }

    /** @param \Closure(float): Transfer $send */
    private function finish(Transfer $transfer, \Closure $send, float $sentAt, int $timeout, bool $isChange, ?string $jobId): Response
    {
        $nodes = count($this->settings->origins);
        $roundStart = $sentAt;
        $end = self::now() + $timeout;
        $patience = self::PATIENCE;
        $mayBeApplied = false;
        $failures = [];
        $tries = 0;
        while (true) {
            $response = $transfer->response();
            if ($response->status >= 200 && $response->status < 300) {
                $this->nodes->served($transfer->origin);
                return $response;
            }
            $error = $response->json();
            $reason = (string) ($error['reason'] ?? ($response->status === 0 || $response->status >= 500 ? 'UNAVAILABLE' : "HTTP_$response->status"));
            $message = (string) ($error['message'] ?? trim(substr($response->body, 0, 300)));
            $serverTime = $reason === 'ID_TOO_OLD' || $reason === 'ID_IN_FUTURE' ? strtotime($response->header('Date')) : false;
            if ($serverTime !== false && !$mayBeApplied) {
                $this->clockLead = $serverTime - microtime(true);
            }
            // The status of a proxy can replace the answer to an applied call.
            $isInDoubt = isset($error['reason']) ? ($error['outcome'] ?? '') === 'UNKNOWN' : $response->wasSent;
            $mayBeApplied = $mayBeApplied || ($isInDoubt && $isChange);
            $isRotated = $reason === 'UNAUTHENTICATED' && $transfer->token !== $this->settings->token();
            if (!in_array($reason, self::TEMPORARY, true) && $response->header('Retry-After') === '' && !$isRotated) {
                throw new GearmeshException($reason, $message, $mayBeApplied, $mayBeApplied ? $jobId : null);
            }
            $failures[$transfer->origin] = "$transfer->origin: $message";
            $this->nodes->failed($transfer->origin, self::now() - $sentAt >= self::SLOW_FAILURE);
            // Behind a load balancer, only a new connection reaches another node.
            unset($this->pools[(int) getmypid()]);
            if (++$tries >= $nodes && self::now() >= $end) {
                $message = "no node served the call in $timeout s: " . implode('; ', $failures);
                throw new GearmeshException($reason, $message, $mayBeApplied, $mayBeApplied ? $jobId : null);
            }
            if ($tries % $nodes === 0) {
                $patience *= self::now() - $roundStart >= $patience ? 2 : 1;
                usleep(random_int(25_000, 50_000) * max(1, min(intdiv($tries, $nodes), 10)));
                $roundStart = self::now();
            }
            $patience = max(self::PATIENCE, min($patience, $end - self::now()));
            $sentAt = self::now();
            $transfer = $send($patience);
        }
    }

    /** @param Query $query */
    private static function encode(array $query): string
    {
        $pairs = [];
        foreach (self::texts($query) as $name => $values) {
            array_push($pairs, ...array_map(static fn (string $value): string => rawurlencode($name) . '=' . rawurlencode($value), $values));
        }
        return implode('&', $pairs);
    }
}
