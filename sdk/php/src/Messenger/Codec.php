<?php

declare(strict_types=1);

namespace Gearmesh\Messenger;

use Gearmesh\Internal\Response;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/**
 * Converts between envelopes and payloads.
 *
 * @internal
 */
final class Codec
{
    /** One line with the headers in JSON, and then the body. Stamps can be too large for the metadata of a job. */
    private const WITH_HEADERS = 'text/vnd.gearmesh.messenger';
    /** Compressed: one line with the content type, and then the payload. */
    private const PACKED = 'application/vnd.gearmesh.messenger+gzip';
    private const CHECKPOINT_BYTES_MAX = 65_536;

    public function __construct(private readonly SerializerInterface $serializer)
    {
    }

    /** @return array{string, string} payload and content type */
    public function encode(Envelope $envelope): array
    {
        $encoded = $this->serializer->encode($envelope->withoutAll(DeliveryStamp::class)->withoutAll(TransportMessageIdStamp::class));
        $headers = $encoded['headers'] ?? [];
        return $headers === []
            ? [$encoded['body'], '']
            : [json_encode($headers, JSON_THROW_ON_ERROR) . "\n" . $encoded['body'], self::WITH_HEADERS];
    }

    /** @return ?array{string, string} the result of `encode` as a checkpoint; null if it is too large */
    public static function checkpoint(string $payload, string $type): ?array
    {
        if (strlen($payload) > self::CHECKPOINT_BYTES_MAX && function_exists('gzencode')) {
            [$payload, $type] = [(string) gzencode("$type\n$payload"), self::PACKED];
        }
        return strlen($payload) > self::CHECKPOINT_BYTES_MAX ? null : [$payload, $type];
    }

    /** @param array<string, string> $metadata the headers of a job that another program has submitted */
    public function decode(Response $response, array $metadata): Envelope
    {
        try {
            return $this->unpack($response, $metadata);
        } catch (MessageDecodingFailedException | \JsonException $error) {
            // Symfony appends the body to this message, and the stack of the original error has its start as an argument.
            $message = (string) preg_replace('/(?<=PHP serialization): .*/s', '.', $error->getMessage());
            throw $error instanceof \JsonException
                ? new \JsonException($message, (int) $error->getCode())
                : new MessageDecodingFailedException($message);
        }
    }

    /** @param array<string, string> $metadata */
    private function unpack(Response $response, array $metadata): Envelope
    {
        [$type, $payload] = [$response->header('Content-Type'), $response->body];
        if ($type === self::PACKED) {
            [$type, $payload] = explode("\n", (string) gzdecode($payload), 2);
        }
        if ($type !== self::WITH_HEADERS) {
            return $this->serializer->decode(['body' => $payload, 'headers' => $metadata]);
        }
        [$line, $body] = array_pad(explode("\n", $payload, 2), 2, '');
        /** @var array<string, string> $headers */
        $headers = json_decode($line, true, flags: JSON_THROW_ON_ERROR);
        return $this->serializer->decode(['body' => $body, 'headers' => $headers]);
    }
}
