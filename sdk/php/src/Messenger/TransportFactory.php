<?php

declare(strict_types=1);

namespace Gearmesh\Messenger;

use Gearmesh\Client;
use Gearmesh\Internal\Connection;
use Psr\Container\ContainerInterface;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;
use Symfony\Component\Messenger\Event\WorkerStoppedEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\TransportFactoryInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * Creates the transports. As a subscriber, it gives them the exception of each failed try, and the state of the worker.
 *
 * @implements TransportFactoryInterface<TransportInterface>
 */
final class TransportFactory implements TransportFactoryInterface, EventSubscriberInterface
{
    /** Options that Symfony adds, or that its recipe sets for Doctrine. */
    private const FOREIGN_OPTIONS = ['transport_name', 'use_notify', 'check_delayed_interval'];

    private ?WorkerState $worker = null;

    /** @param ?ContainerInterface $failureSenders those of `SendFailedMessageToFailureTransportListener`, by the name of the receiver */
    public function __construct(private readonly ?ContainerInterface $failureSenders = null)
    {
    }

    /** @return array<string, array{string, int}> */
    public static function getSubscribedEvents(): array
    {
        return [
            // Messenger sends the retry at the priority 100.
            WorkerMessageFailedEvent::class => ['onMessageFailed', 1_000],
            WorkerStartedEvent::class => ['onWorker', 1_000],
            WorkerMessageReceivedEvent::class => ['onWorker', 1_000],
            WorkerRunningEvent::class => ['onWorker', 1_000],
            WorkerStoppedEvent::class => ['onWorker', 1_000],
        ];
    }

    /** @internal */
    public function onWorker(WorkerStartedEvent|WorkerMessageReceivedEvent|WorkerRunningEvent|WorkerStoppedEvent $event): void
    {
        $worker = $this->worker ??= new WorkerState();
        $worker->isIdle = $event instanceof WorkerRunningEvent && $event->isWorkerIdle();
        if ($event instanceof WorkerStartedEvent) {
            $worker->transports = count($event->getWorker()->getMetadata()->getTransportNames());
        } elseif ($event instanceof WorkerStoppedEvent) {
            $worker->transports = 0;
        }
        // The next message can come from another kind of transport.
        if ($worker->isIdle || !$event instanceof WorkerRunningEvent) {
            Connection::confirm();
        }
    }

    /** @internal */
    public function onMessageFailed(WorkerMessageFailedEvent $event): void
    {
        $delivery = $event->getEnvelope()->last(DeliveryStamp::class);
        $error = $event->getThrowable();
        if ($delivery instanceof DeliveryStamp) {
            $cause = $error instanceof HandlerFailedException ? $error->getPrevious() ?? $error : $error;
            $delivery->error = [get_debug_type($cause), $cause->getMessage(), (string) $cause];
            $isFirstFailure = $event->getEnvelope()->last(SentToFailureTransportStamp::class) === null;
            $delivery->hasFailureTransport = $isFirstFailure && $this->failureSenders?->has($event->getReceiverName());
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
        $client = new Client($dsn, array_diff_key($options, array_flip(self::FOREIGN_OPTIONS)));
        $client->connection->settings->requireNamespace();
        $queue = $client->connection->settings->options['queue_name'] ?? (string) ($options['transport_name'] ?? 'default');
        return new Transport($client, $queue, new Codec($serializer), $this->worker ??= new WorkerState());
    }
}
