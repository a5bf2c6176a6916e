<?php

declare(strict_types=1);

namespace App;

use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;

final class BatchHandler implements BatchHandlerInterface
{
    use BatchHandlerTrait;

    public function __invoke(\stdClass $message, ?Acknowledger $ack = null): mixed
    {
        return $this->handle($message, $ack);
    }

    private function process(array $jobs): void
    {
        Script::note('batch of ' . count($jobs));
        foreach ($jobs as [$message, $ack]) {
            $message->fails ? $ack->nack(new \DomainException('no')) : $ack->ack();
        }
    }
}
