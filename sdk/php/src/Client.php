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
        $digits = str_pad(base_convert(sprintf('%.0f', microtime(true) * 1000), 10, 32), 10, '0', STR_PAD_LEFT);
        foreach (str_split(random_bytes(16)) as $byte) {
            $digits .= base_convert((string) (ord($byte) % 32), 10, 32);
        }
        return strtr($digits, 'abcdefghijklmnopqrstuv', 'ABCDEFGHJKMNPQRSTVWXYZ');
    }

    /**
     * Returns the id of the job once it is on the disks of a majority.
     *
     * @param Options $options options of a job in the HTTP API; null stands for an absent one
     * @throws GearmeshException
     */
    public function submit(string $function, string $payload, array $options = [], string $contentType = ''): string
    {
        $options['id'] ??= self::newId();
        return $this->connection->call('submit/' . rawurlencode($function), $options, $payload, $contentType)->header('Gearmesh-Job');
    }

    /**
     * Submits jobs in their order, with few calls. After an exception, earlier jobs of the list may exist.
     *
     * @param iterable<array{string, Options}> $jobs payload and options of each job
     * @throws GearmeshException
     */
    public function submitMany(string $function, iterable $jobs, string $contentType = ''): void
    {
        $part = [];
        $bytes = 0;
        foreach ($jobs as [$payload, $options]) {
            $options['id'] ??= self::newId();
            $fields = ['payload_base64' => base64_encode($payload), 'content_type' => $contentType] + $options;
            $json = json_encode(array_filter($fields, static fn (mixed $value): bool => $value !== null), JSON_THROW_ON_ERROR);
            if (count($part) === self::BULK_JOBS || $bytes + strlen($json) > self::BULK_BYTES) {
                $this->submitPart($function, $part, $contentType);
                [$part, $bytes] = [[], 0];
            }
            $part[] = [$payload, $options, $json];
            $bytes += strlen($json);
        }
        $this->submitPart($function, $part, $contentType);
    }

    /** @param list<array{string, Options, string}> $part payload, options and JSON of each job */
    private function submitPart(string $function, array $part, string $contentType): void
    {
        try {
            if (count($part) > 1) {
                $list = implode(',', array_map(static fn (array $job): string => $job[2], $part));
                $this->connection->call('bulk/submit/' . rawurlencode($function), [], "[$list]");
                return;
            }
        } catch (GearmeshException $error) {
            // Only a single submission can have a payload that is stored outside the log.
            if ($error->reason !== 'PAYLOAD_TOO_LARGE') {
                throw $error;
            }
        }
        foreach ($part as [$payload, $options]) {
            $this->submit($function, $payload, $options, $contentType);
        }
    }
}
