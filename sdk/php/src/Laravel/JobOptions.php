<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Gearmesh\Internal\Queues;
use Illuminate\Contracts\Queue\QueueableEntity;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;

/**
 * Finds `gearmeshOptions` in a job, or in the object that Laravel has wrapped in a job of its own.
 *
 * @internal
 * @phpstan-import-type Options from Client
 */
final class JobOptions
{
    /** @return Options */
    public static function of(mixed $job): array
    {
        return match (true) {
            !is_object($job), method_exists($job, 'gearmeshOptions') => Queues::ownOptions($job),
            $job instanceof CallQueuedListener => self::ofListener($job),
            $job instanceof SendQueuedNotifications => self::ofNotification($job),
            $job instanceof SendQueuedMailable => Queues::ownOptions($job->mailable),
            default => [],
        };
    }

    /** @return Options */
    private static function ofListener(CallQueuedListener $job): array
    {
        // Laravel reads the other settings of a listener without its constructor too.
        return method_exists($job->class, 'gearmeshOptions')
            ? Queues::ownOptions((new \ReflectionClass($job->class))->newInstanceWithoutConstructor(), $job->data)
            : [];
    }

    /** @return Options */
    private static function ofNotification(SendQueuedNotifications $job): array
    {
        $channel = (string) ($job->channels[0] ?? '');
        /** @var mixed $recipient */
        $recipient = $job->notifiables->first();
        $options = Queues::ownOptions($job->notification, [$recipient, $channel]);
        // Each recipient and channel has its own job. With one unique key, only the first of them would be sent.
        $unique = $options['unique'] ?? null;
        if (is_scalar($unique)) {
            $identity = $recipient instanceof QueueableEntity ? [$recipient::class, (string) $recipient->getQueueableId()] : $recipient;
            $options['unique'] = (string) $unique . ':' . md5(serialize([$identity, $channel]));
        }
        return $options;
    }
}
