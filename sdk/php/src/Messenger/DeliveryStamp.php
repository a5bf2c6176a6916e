<?php

declare(strict_types=1);

namespace Gearmesh\Messenger;

use Gearmesh\Internal\Lease;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/** @internal */
final class DeliveryStamp implements NonSendableStampInterface
{
    /** @var ?array{string, string, string} class, message and stack of the exception of this try */
    public ?array $error = null;
    /** True if Messenger sends a copy to a failure transport unless it retries the message. */
    public bool $hasFailureTransport = false;

    /**
     * @param ?Lease $lease null for a message that was only listed
     * @param int $retries retry count with which the message arrived
     */
    public function __construct(public readonly string $id, public readonly ?Lease $lease, public readonly int $retries)
    {
    }
}
