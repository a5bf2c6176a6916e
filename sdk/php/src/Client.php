<?php

declare(strict_types=1);

namespace Gearmesh;

use Gearmesh\Internal\Connection;
use Gearmesh\Internal\Settings;

/**
 * Submits jobs. Each gets an id here, so a call that is repeated at another node creates no second job.
 *
 * @phpstan-type Options array<string, scalar|list<string>|null>
 */
final class Client
{
    /** Limits of one bulk submission. */
    private const BULK_JOBS = 1_000;
    private const BULK_BYTES = 500_000;

    /** @internal */
    public readonly Connection $connection;

    /** @param array<mixed> $options defaults for the options of the URL */
    public function __construct(#[\SensitiveParameter] string $url, #[\SensitiveParameter] array $options = [])
    {
        $this->connection = new Connection(new Settings($url, $options));
    }

    /** Returns a new ULID, for the option `id`. */
    public static function newId(): string
    {
        return self::idAt(microtime(true));
    }

    /**
     * Returns the id of the job once it is on the disks of a majority.
     *
     * @param Options $options options of a job in the HTTP API; null stands for an absent one
     * @throws GearmeshException
     */
    public function submit(string $function, string $payload, array $options = [], string $contentType = ''): string
    {
        return $this->submitPart($function, [[$payload, $options, $this->ownId()]], $contentType);
    }

    /**
     * Submits jobs in their order, with few calls. After an exception, earlier jobs of the list may exist.
     *
     * @param iterable<array{0: string, 1: Options, 2?: string}> $jobs payload and options of each job. A third entry is internal:
     *     the result of `ownId`.
     * @throws GearmeshException
     */
    public function submitMany(string $function, iterable $jobs, string $contentType = ''): void
    {
        $this->submitInParts($function, $jobs, $contentType, false);
    }

    /**
     * @internal
     * @param iterable<array{0: string, 1: Options, 2?: string}> $jobs
     * @param bool $keepsEarlier true if all jobs before a rejected one must be submitted
     */
    public function submitInParts(string $function, iterable $jobs, string $contentType, bool $keepsEarlier): void
    {
        $part = [];
        $bytes = 0;
        foreach ($jobs as $given) {
            $job = [$given[0], $given[1], $given[2] ?? $this->ownId()];
            $size = strlen(self::json($job, $contentType));
            if ($part !== [] && (count($part) === self::BULK_JOBS || $bytes + $size > self::BULK_BYTES)) {
                $this->submitPart($function, $part, $contentType, $keepsEarlier);
                [$part, $bytes] = [[], 0];
            }
            $part[] = $job;
            $bytes += $size;
        }
        if ($part !== []) {
            $this->submitPart($function, $part, $contentType, $keepsEarlier);
        }
    }

    /**
     * Returns an id with the time of the cluster, as far as it is known.
     *
     * @internal
     */
    public function ownId(): string
    {
        return self::idAt(microtime(true) + $this->connection->clockLead);
    }

    private static function idAt(float $seconds): string
    {
        $digits = str_pad(base_convert(sprintf('%.0f', $seconds * 1000), 10, 32), 10, '0', STR_PAD_LEFT);
        foreach (str_split(random_bytes(16)) as $byte) {
            $digits .= base_convert((string) (ord($byte) % 32), 10, 32);
        }
        return strtr($digits, 'abcdefghijklmnopqrstuv', 'ABCDEFGHJKMNPQRSTVWXYZ');
    }

    /** @param array{string, Options, string} $job */
    private static function json(array $job, string $contentType): string
    {
        $options = Connection::texts(['id' => $job[1]['id'] ?? $job[2]] + $job[1]);
        return json_encode(['payload_base64' => base64_encode($job[0]), 'content_type' => $contentType] + $options, JSON_THROW_ON_ERROR);
    }

    /**
     * Returns the id of the last job.
     *
     * @param list<array{string, Options, string}> $part payload and options of each job, and its id unless the options have one
     */
    private function submitPart(string $function, array $part, string $contentType, bool $keepsEarlier = false, bool $mayRenew = true): string
    {
        $clockLead = $this->connection->clockLead;
        try {
            return $this->send(rawurlencode($function), $part, $contentType);
        } catch (GearmeshException $error) {
            if ($mayRenew && $this->connection->clockLead !== $clockLead) {
                $renewed = array_map(fn (array $job): array => [$job[0], $job[1], $this->ownId()], $part);
                return $this->submitPart($function, $renewed, $contentType, $keepsEarlier, false);
            }
            // Only a single submission can have a payload that is stored outside the log.
            $isSplit = $keepsEarlier ? !in_array($error->reason, Connection::TEMPORARY, true) : $error->reason === 'PAYLOAD_TOO_LARGE';
            if (!$isSplit || count($part) === 1) {
                throw $error;
            }
        }
        return array_map(fn (array $job): string => $this->submitPart($function, [$job], $contentType), $part)[count($part) - 1];
    }

    /** @param list<array{string, Options, string}> $part */
    private function send(string $function, array $part, string $contentType): string
    {
        if (count($part) === 1) {
            [$payload, $options, $id] = $part[0];
            $response = $this->connection->call("submit/$function", ['id' => $options['id'] ?? $id] + $options, $payload, $contentType);
        } else {
            $list = implode(',', array_map(static fn (array $job): string => self::json($job, $contentType), $part));
            $response = $this->connection->call("bulk/submit/$function", [], "[$list]");
        }
        /** @var array{id?: string, jobs?: list<array{id: string}>} $answer */
        $answer = $response->json();
        return $answer['id'] ?? $answer['jobs'][count($part) - 1]['id']
            ?? throw new GearmeshException("HTTP_$response->status", 'the answer names no job, so it is not from a node', true);
    }
}
