<?php

declare(strict_types=1);

namespace Gearmesh\Messenger;

use Gearmesh\Client;
use Gearmesh\GearmeshException;
use Gearmesh\Internal\Lease;
use Gearmesh\Internal\Queues;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\Receiver\QueueReceiverInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * Messenger retries by sending a copy with new stamps, and then calls `ack` or `reject`, depending on its version. Here the copy
 * becomes the checkpoint of the same job, whose attempt fails. The job thus keeps its id, its keys and its history.
 *
 * @internal
 */
final class Transport implements TransportInterface, QueueReceiverInterface, ListableReceiverInterface, MessageCountAwareInterface
{
    /** Attempts without an outcome after which a message fails. The retry strategy never sees them. */
    private const LOST_ATTEMPTS_MAX = 5;
    private const REJECTED = ['REJECTED', 'the message was rejected', ''];
    /** Checkpoint of a job whose message now belongs to a failure transport. It outlasts a retry by hand, which would be a second run. */
    private const HANDED_OVER = 'in the failure transport';

    private readonly Queues $queues;
    /** @var \WeakMap<Lease, true> the leases of this transport */
    private \WeakMap $leases;

    public function __construct(
        private readonly Client $client,
        private readonly string $queue,
        private readonly Codec $codec,
        private readonly WorkerState $worker,
    ) {
        $this->queues = new Queues($client);
        $this->leases = new \WeakMap();
    }

    public function send(Envelope $envelope): Envelope
    {
        return $envelope->with(new TransportMessageIdStamp(self::translated(fn (): string => $this->submit($envelope))));
    }

    /** @return list<Envelope> at most one message, whatever the fetch size */
    public function get(int $fetchSize = 1): iterable
    {
        return $this->getFromQueues([$this->queue]);
    }

    /** @return list<Envelope> */
    public function getFromQueues(array $queueNames, int $fetchSize = 1): iterable
    {
        return self::translated(function () use ($queueNames): array {
            $wait = $this->worker->wait($this->client->connection->settings->seconds('block_for'));
            $lease = $this->queues->lease(array_values($queueNames), $wait, $this->worker->transports === 1);
            return $lease === null ? [] : $this->receive($lease);
        });
    }

    public function ack(Envelope $envelope): void
    {
        $this->settle($envelope, null);
    }

    public function reject(Envelope $envelope): void
    {
        $this->settle($envelope, self::REJECTED);
    }

    public function getMessageCount(): int
    {
        return self::translated(fn (): int => array_sum($this->queues->counts($this->queue)['waiting']));
    }

    /** @return list<Envelope> */
    public function all(?int $limit = null): iterable
    {
        return self::translated(function () use ($limit): array {
            $query = ['function' => $this->queue, 'state' => 'queued', 'limit' => max(1, min($limit ?? 100, 100))];
            $jobs = [];
            foreach ($this->queues->pages('jobs', $query, null) as $page) {
                /** @var array{jobs: list<array{id: string}>} $page */
                array_push($jobs, ...array_column($page['jobs'], 'id'));
                if (count($jobs) >= ($limit ?? INF)) {
                    break;
                }
            }
            return array_values(array_filter(array_map($this->find(...), array_slice($jobs, 0, $limit))));
        });
    }

    public function find(mixed $id): ?Envelope
    {
        return self::translated(function () use ($id): ?Envelope {
            $path = 'jobs/' . rawurlencode((string) $id);
            /** @var ?array{id: string, function: string, state: string, metadata: array<string, string>} $job */
            $job = $this->queues->find($path)?->json();
            if ($job === null || $job['function'] !== $this->queue || !in_array($job['state'], ['queued', 'scheduled'], true)) {
                return null;
            }
            $payload = $this->queues->find("$path/payload");
            return $payload === null ? null : self::stamped($this->codec->decode($payload, $job['metadata']), $job['id'], null);
        });
    }

    /** Returns the id of the job. */
    private function submit(Envelope $envelope): string
    {
        [$payload, $type] = $this->codec->encode($envelope);
        $delayMs = $envelope->last(DelayStamp::class)?->getDelay() ?? 0;
        $delivery = $envelope->last(DeliveryStamp::class);
        $lease = $delivery?->lease;
        $isRetry = $lease !== null && isset($this->leases[$lease]) && RedeliveryStamp::getRetryCountFromEnvelope($envelope) > $delivery?->retries;
        $retried = $isRetry ? $lease : null;
        [$code, $message, $stack] = $delivery->error ?? self::REJECTED;
        $hasAttempts = $retried !== null && $retried->attempt < (int) $retried->response->header('Gearmesh-Max-Attempts');
        $checkpoint = $hasAttempts ? Codec::checkpoint($payload, $type) : null;
        if ($retried !== null && $checkpoint !== null) {
            $retried->saveCheckpoint(...$checkpoint);
            $retried->fail($code, $message, $stack, $delayMs);
            return $retried->id;
        }
        $own = Queues::ownOptions($envelope->getMessage());
        $options = ($delivery === null ? $own : Queues::withoutUnique($own)) + Queues::options(get_debug_type($envelope->getMessage()), $delayMs);
        $id = $this->queues->submit($retried->queue ?? $this->queue, $payload, $options, $type);
        $retried?->cancel("a try has failed with $code, and job $id is its retry", $stack);
        return $id;
    }

    /** @return list<Envelope> */
    private function receive(Lease $lease): array
    {
        $this->leases[$lease] = true;
        $lease->begin();
        $checkpoint = $lease->checkpoint;
        if ($checkpoint?->body === self::HANDED_OVER) {
            $lease->fail('IN_FAILURE_TRANSPORT', 'the message was sent to the failure transport: retry it with messenger:failed:retry', '', null);
            return [];
        }
        try {
            $envelope = $this->codec->decode($checkpoint ?? $lease->response, $lease->metadata);
        } catch (\Throwable $error) {
            $lease->failWith($error, null);
            throw $error;
        }
        $lost = $lease->attempt - 1 - RedeliveryStamp::getRetryCountFromEnvelope($envelope);
        if ($lost >= self::LOST_ATTEMPTS_MAX) {
            $lease->fail('TOO_MANY_CRASHES', "$lost workers ended while they had this message.{$lease->previousError()}", '', null);
            return [];
        }
        // After `gearmesh jobs retry`, the retries begin anew.
        $isNew = $checkpoint !== null && $lease->attempt === 1;
        return [self::stamped($isNew ? $envelope->withoutAll(RedeliveryStamp::class) : $envelope, $lease->id, $lease)];
    }

    /** @param ?array{string, string, string} $fallback the error if no exception is known; null: success */
    private function settle(Envelope $envelope, ?array $fallback): void
    {
        $delivery = $envelope->last(DeliveryStamp::class) ?? throw new LogicException('The message did not come from Gearmesh.');
        $error = $delivery->error ?? $fallback;
        self::translated(function () use ($delivery, $error): void {
            try {
                if ($delivery->lease === null) {
                    $reason = $error === null ? 'handled by a command of Messenger' : "removed by a command of Messenger: $error[0]";
                    $this->client->connection->call("jobs/$delivery->id/cancel", [], $reason);
                } elseif ($error === null) {
                    $delivery->lease->done($this->worker->transports > 0 ? self::translated(...) : null);
                } else {
                    if ($delivery->hasFailureTransport && $delivery->lease->isOpen()) {
                        $delivery->lease->saveCheckpoint(self::HANDED_OVER, '');
                    }
                    $delivery->lease->fail($error[0], $error[1], $error[2], null);
                }
            } catch (GearmeshException $refusal) {
                // A repeated cancellation finds its job ended.
                if ($refusal->reason !== 'WRONG_STATE') {
                    throw $refusal;
                }
            }
        });
    }

    private static function stamped(Envelope $envelope, string $id, ?Lease $lease): Envelope
    {
        $retries = RedeliveryStamp::getRetryCountFromEnvelope($envelope);
        return $envelope->with(new DeliveryStamp($id, $lease, $retries), new TransportMessageIdStamp($id));
    }

    /**
     * @template T
     * @param \Closure(): T $calls
     * @return T
     */
    private static function translated(\Closure $calls): mixed
    {
        try {
            return $calls();
        } catch (GearmeshException $error) {
            throw new TransportException($error->getMessage(), 0, $error);
        }
    }
}
