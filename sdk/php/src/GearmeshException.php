<?php

declare(strict_types=1);

namespace Gearmesh;

/** A call has failed. */
final class GearmeshException extends \RuntimeException
{
    /**
     * @param string $reason reason of the cluster's error, or UNAVAILABLE if no node has answered
     * @param bool $mayBeApplied true if the call may have had its effect nevertheless
     * @param ?string $jobId id of the job that `submit` may have created
     */
    public function __construct(
        public readonly string $reason,
        string $message,
        public readonly bool $mayBeApplied = false,
        public readonly ?string $jobId = null,
    ) {
        $doubt = '; the call may have been applied' . ($jobId === null ? '' : ", as job $jobId");
        parent::__construct("Gearmesh: $reason: $message" . ($mayBeApplied ? $doubt : ''));
    }
}
