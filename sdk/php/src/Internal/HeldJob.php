<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

/** What the `HeartbeatProcess` knows of a lease. Times are those of `Connection::now`. */
final class HeldJob
{
    public float $killAt = INF;
    public bool $hasTimedOut = false;
    /** Checkpoint to store after a timeout. */
    public ?string $checkpoint = null;
    public bool $mayRetry = true;

    public function __construct(
        public readonly Connection $connection,
        public readonly string $id,
        public readonly int $token,
        public readonly string $prefix,
        public float $extendAt,
    ) {
    }
}
