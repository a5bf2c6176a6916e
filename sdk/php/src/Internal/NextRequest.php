<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

use Gearmesh\GearmeshException;

/**
 * A request for the next job that is sent with an outcome, so that both need one commit. The worker may pause or end instead of
 * asking for that job. The heartbeat therefore withdraws the request after a second, unless the worker has claimed it.
 *
 * @phpstan-import-type Query from Connection
 */
final class NextRequest
{
    /** Well below the time after which the heartbeat withdraws the request. */
    private const CLAIM_SECONDS = 0.5;

    /** Null until the outcome is confirmed. */
    public ?Response $answer = null;
    private readonly float $claimUntil;
    private bool $isClaimed = false;

    /** @param Query $query that of the call `lease` */
    public function __construct(
        private readonly Connection $connection,
        private readonly Heartbeat $heartbeat,
        public readonly string $slot,
        private readonly array $query,
    ) {
        $this->claimUntil = Connection::now() + self::CLAIM_SECONDS;
        $this->announce();
    }

    /** @return Query the options for the outcome */
    public function options(): array
    {
        return ['function' => null, 'next' => $this->query['function']] + $this->query;
    }

    /**
     * Waits for the answer to the outcome.
     *
     * @param \Closure(): mixed $answer
     */
    public function finish(\Closure $answer): void
    {
        try {
            $response = $answer();
            $this->answer = $response instanceof Response ? $response : null;
        } finally {
            // A repetition may have leased a job after the heartbeat has withdrawn the request.
            $this->announce();
        }
    }

    /** Returns true if the job of this request can begin. Otherwise call `withdraw`. */
    public function claim(string $slot): bool
    {
        // The clock is read after the pipe is written, so the heartbeat sees a timely claim before it withdraws anything.
        $this->isClaimed = true;
        $this->announce();
        return $this->isClaimed = $slot === $this->slot && Connection::now() < $this->claimUntil;
    }

    /** Returns the job of an unclaimed request to its queue now, so that the next request finds it. */
    public function withdraw(): void
    {
        $this->announce();
        $answer = $this->connection->call('lease', $this->query);
        try {
            if ($answer->status !== 204) {
                $query = ['lease' => $answer->header('Gearmesh-Lease')];
                $this->connection->call("jobs/{$answer->header('Gearmesh-Job')}/release", $query, 'KEEP_PLACE');
            }
        } catch (GearmeshException $error) {
            // The heartbeat can have been faster.
            if ($error->reason !== 'LEASE_LOST') {
                throw $error;
            }
        }
        $this->heartbeat->send('request', $this->query['once'], null);
    }

    private function announce(): void
    {
        $this->heartbeat->select($this->connection->settings);
        $this->heartbeat->send('request', $this->query['once'], $this->query, $this->isClaimed);
    }
}
