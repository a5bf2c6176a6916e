<?php

declare(strict_types=1);

namespace Gearmesh\Messenger;

use Gearmesh\Client;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\TransportFactoryInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * Creates the transports. As a subscriber, it gives them the exception of each failed try.
 *
 * @implements TransportFactoryInterface<TransportInterface>
 */
final class TransportFactory implements TransportFactoryInterface, EventSubscriberInterface
{
    /** @return array<string, array{string, int}> */
    public static function getSubscribedEvents(): array
    {
        // Messenger sends the retry at the priority 100.
        return [WorkerMessageFailedEvent::class => ['onMessageFailed', 1_000]];
    }

    /** @internal */
    public function onMessageFailed(WorkerMessageFailedEvent $event): void
    {
        $delivery = $event->getEnvelope()->last(DeliveryStamp::class);
        $error = $event->getThrowable();
        if ($delivery instanceof DeliveryStamp) {
            $cause = $error instanceof HandlerFailedException ? $error->getPrevious() ?? $error : $error;
            $delivery->error = [get_debug_type($cause), $cause->getMessage(), (string) $cause];
        }
    }

    /** @param array<mixed> $options */
    public function supports(#[\SensitiveParameter] string $dsn, array $options): bool
    {
        return str_starts_with($dsn, 'gearmesh');
    }

    /** @param array<mixed> $options */
    public function createTransport(#[\SensitiveParameter] string $dsn, array $options, SerializerInterface $serializer): TransportInterface
    {
        $client = new Client($dsn, $options);
        $queue = $client->connection->settings->options['queue_name'] ?? (string) ($options['transport_name'] ?? 'default');
        return new Transport($client, $queue, new Codec($serializer));
    }
}
