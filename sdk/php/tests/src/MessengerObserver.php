<?php

declare(strict_types=1);

namespace App;

use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/** With OBSERVE, notes the events of each message as `NAME: EVENT`, and ends an idle worker once each sent message has ended. */
final class MessengerObserver implements EventSubscriberInterface
{
    public static function getSubscribedEvents(): array
    {
        return [
            Event\WorkerMessageReceivedEvent::class => 'note',
            Event\WorkerMessageHandledEvent::class => 'note',
            Event\WorkerMessageRetriedEvent::class => 'note',
            Event\WorkerMessageFailedEvent::class => ['note', -1_000],
            Event\WorkerRunningEvent::class => 'onRunning',
        ];
    }

    public function note(Event\AbstractWorkerMessageEvent $event): void
    {
        if (getenv('OBSERVE')) {
            $kind = substr($event::class, strlen('Symfony\Component\Messenger\Event\WorkerMessage'), -strlen('Event'));
            $retries = RedeliveryStamp::getRetryCountFromEnvelope($event->getEnvelope());
            $error = $kind === 'Failed' ? ' ' . get_debug_type($event->getThrowable()->getPrevious()) : '';
            $end = $kind === 'Handled' || ($kind === 'Failed' && !$event->willRetry()) ? ' (end)' : '';
            Script::note("{$event->getEnvelope()->getMessage()->name}: $kind retry $retries in {$event->getReceiverName()}$error$end");
        }
    }

    public function onRunning(Event\WorkerRunningEvent $event): void
    {
        Script::afterwards();
        $journal = getenv('OBSERVE') && $event->isWorkerIdle() ? file_get_contents(getenv('STATE') . '/journal') : null;
        if ($journal !== null && substr_count($journal, '(end)') >= substr_count($journal, ': sent')) {
            exit(LaravelObserver::DRAINED);
        }
    }
}
