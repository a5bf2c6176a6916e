<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

/** What the `HeartbeatProcess` knows of a lease. Times are those of `Connection::now`. */
final class HeldJob
{
    /** False until code of the job can have run. */
    public bool $hasBegun = false;
    public float $killAt = INF;
    public bool $hasTimedOut = false;
    /** Checkpoint to store after a timeout. */
    public ?string $checkpoint = null;
    public bool $mayRetry = true;
    /** @var ?array{string, array<string, scalar|null>, string} action, query and body of an outcome that is not confirmed */
    public ?array $outcome = null;
    /** Time until which the outcome is repeated if the worker ends. */
    public float $repeatUntil = 0.0;

    /**
     * @param float $dueAt time of the next call: an extension, or a repetition of the outcome
     * @param float $returnsAt the job does not run again before this time if its worker dies
     */
    public function __construct(
        public readonly Connection $connection,
        public readonly string $id,
        public readonly int $token,
        public readonly string $prefix,
        public float $dueAt,
        public float $returnsAt,
    ) {
    }
}
