<?php

declare(strict_types=1);

namespace Gearmesh\Messenger;

/**
 * What the transports know of the worker that reads them.
 *
 * @internal
 */
final class WorkerState
{
    /** Number of the worker's transports, of any kind. 0: no worker runs. */
    public int $transports = 0;
    /** True if the last round has found no message. */
    public bool $isIdle = false;

    /** Returns the seconds for which a transport may wait. Several transports share one second, and only while all are empty. */
    public function wait(int $blockFor): float
    {
        return $this->transports <= 1 ? $blockFor : ($this->isIdle ? min($blockFor, 1) / $this->transports : 0);
    }
}
