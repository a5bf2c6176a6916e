<?php

declare(strict_types=1);

namespace Gearmesh\Laravel;

use Gearmesh\Client;
use Gearmesh\GearmeshException;
use Gearmesh\Internal\Connection;
use Gearmesh\Internal\Lease;
use Gearmesh\Internal\Queues;

/**
 * The jobs of one call of `bulk`. None is sent before all are encoded, because Laravel deletes a batch whose dispatch has thrown.
 *
 * @internal
 * @phpstan-import-type Options from Client
 */
final class Bulk
{
    /** Further jobs of a queue wait in a temporary file. */
    private const MEMORY_BYTES = 16 << 20;

    /** True once `bulk` has succeeded. Further jobs belong to a commit, which no error undoes. */
    public bool $awaitsCommit = false;
    /** @var array<string, \SplTempFileObject> one line for each job, by function */
    private array $unsent = [];
    private readonly string $id;

    public function __construct(private readonly Client $client, private readonly Queues $queues, private readonly string $type)
    {
        $this->id = Client::newId();
    }

    /**
     * Returns the id that the job will have.
     *
     * @param Options $options
     */
    public function add(string $function, string $payload, array $options): string
    {
        $id = $this->client->ownId();
        $line = json_encode([$payload, $options + ['meta.bulk' => $this->id], $id], JSON_UNESCAPED_SLASHES | JSON_THROW_ON_ERROR) . "\n";
        $file = $this->unsent[$function] ??= new \SplTempFileObject(self::MEMORY_BYTES);
        return $file->fwrite($line) === strlen($line) ? $id : throw new \RuntimeException('Gearmesh: cannot write to ' . sys_get_temp_dir());
    }

    /**
     * Sends the jobs since the last call. Many jobs need several requests. If one is rejected, the jobs that have not begun are cancelled.
     * After a commit, the jobs before the rejected one are queued instead, as with Redis.
     */
    public function send(): void
    {
        try {
            foreach ($this->unsent as $function => $file) {
                $file->rewind();
                while (!$file->eof()) {
                    $this->client->submitInParts("$function", $jobs = $this->read($file), $this->type, $this->awaitsCommit);
                    $single = $jobs->getReturn();
                    if ($single !== null) {
                        $this->queues->submit("$function", $single[0], $single[1], $this->type);
                    }
                }
            }
        } catch (GearmeshException $error) {
            // A cluster that was out of reach for the whole timeout would only double the wait.
            if (!$this->awaitsCommit && !in_array($error->reason, Connection::TEMPORARY, true)) {
                $this->cancel();
            }
            throw $error;
        } finally {
            $this->unsent = [];
        }
    }

    /** @return \Generator<int, array{string, Options, string}, mixed, ?array{string, Options, string}> ends with a job that must be sent alone */
    private function read(\SplTempFileObject $file): \Generator
    {
        while (!$file->eof() && ($line = $file->fgets()) !== '') {
            /** @var array{string, Options, string} $job */
            $job = json_decode($line, true);
            // The running job could absorb it.
            if (isset($job[1]['unique']) && Lease::$running !== []) {
                return $job;
            }
            yield $job;
        }
        return null;
    }

    private function cancel(): void
    {
        try {
            foreach (array_keys($this->unsent) as $function) {
                $this->queues->cancel("$function", 'its bulk dispatch has failed', ['meta.bulk' => $this->id]);
            }
        } catch (GearmeshException) {
            // The caller gets the first error.
        }
    }
}
