<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

final class Response
{
    /** @param int $status 0 if there was no complete response. The body then describes the failure. */
    public function __construct(
        public readonly int $status,
        public readonly string $body,
        private readonly string $head = '',
        public readonly bool $wasSent = true,
    ) {
    }

    /** Returns '' for an absent header. */
    public function header(string $name): string
    {
        $match = [];
        return preg_match("/^$name: *([^\r]*)/mi", $this->head, $match) ? $match[1] : '';
    }

    /** @return array<mixed> empty unless the body is JSON */
    public function json(): array
    {
        return (array) json_decode($this->body, true);
    }
}
