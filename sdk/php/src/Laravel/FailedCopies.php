<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Gearmesh\GearmeshException;
use Gearmesh\Internal\Queues;
use Illuminate\Container\Container;
use Illuminate\Queue\Failed\DatabaseFailedJobProvider;
use Illuminate\Queue\Failed\FailedJobProviderInterface;

/**
 * A failed job is stored in the cluster and in `failed_jobs`. A retry in one place removes the copy in the other. For that, the row
 * has the id of the job in its payload, and the job has a checkpoint, which outlasts a retry by hand.
 *
 * @internal
 */
final class FailedCopies
{
    public const CHECKPOINT = 'failed';
    private const FIELD = 'gearmeshJob';

    public function __construct(private readonly Client $client, private readonly Container $container)
    {
    }

    /** Returns the payload for `failed_jobs`. Of two fields with one name, PHP reads the last. */
    public static function linked(string $payload, string $id): string
    {
        return preg_match('/^\{\s*"/', $payload) && str_ends_with($payload, '}') ? substr($payload, 0, -1) . ',' . self::link($id) . '}' : $payload;
    }

    /**
     * Submits a payload that may come from `failed_jobs`, unless its job has been retried in the cluster. Returns the id of the job.
     *
     * @param \Closure(): string $submit
     */
    public function retry(string $payload, string $function, \Closure $submit): string
    {
        /** @var mixed $id */
        $id = str_contains($payload, self::FIELD) ? ((array) json_decode($payload, true))[self::FIELD] ?? null : null;
        /** @var ?array{id: string, function: string, state: string} $copy */
        $copy = is_string($id) ? (new Queues($this->client))->find('jobs/' . rawurlencode($id))?->json() : null;
        if ($copy === null || $copy['function'] !== $function) {
            return $submit();
        }
        if (!in_array($copy['state'], ['failed', 'cancelled', 'expired'], true)) {
            return $copy['id'];
        }
        try {
            // A refusal must come before the new job, or both could run. After any error, the row still has the payload.
            $this->client->connection->call("jobs/$copy[id]/delete", []);
        } catch (GearmeshException $error) {
            if ($error->reason !== 'NOT_FOUND') {
                throw new \RuntimeException("{$error->getMessage()}. Use `gearmesh jobs retry $copy[id]` instead.", 0, $error);
            }
        }
        return $submit();
    }

    /** Deletes the row of a job that has been retried in the cluster. */
    public function forgetRow(string $id, string $uuid): void
    {
        /** @var FailedJobProviderInterface $failer */
        $failer = $this->container->make('queue.failer');
        // The driver `database` finds rows only by their numbers.
        foreach ($failer instanceof DatabaseFailedJobProvider ? $failer->all() : [$failer->find($uuid)] as $found) {
            /** @var array{id?: string, payload?: string} $row */
            $row = (array) $found;
            if (isset($row['id'], $row['payload']) && str_contains($row['payload'], self::link($id))) {
                $failer->forget($row['id']);
            }
        }
    }

    private static function link(string $id): string
    {
        return sprintf('"%s":"%s"', self::FIELD, $id);
    }
}
