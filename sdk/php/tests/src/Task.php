<?php

declare(strict_types=1);

namespace App;

use Illuminate\Bus\Batchable;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\InteractsWithQueue;

final class Task implements ShouldQueue
{
    use Batchable;
    use InteractsWithQueue;
    use Queueable;

    public function __construct(
        public string $name,
        public array $script = [],
        public array $options = [],
        public ?int $tries = null,
        public ?array $backoff = null,
        public ?int $timeout = null,
        public bool $failOnTimeout = false,
        public ?int $maxExceptions = null,
        public ?int $retryUntil = null,
    ) {
    }

    public function gearmeshOptions(): array
    {
        return $this->options;
    }

    /** A task without a name is the empty job of the benchmark. */
    public function handle(): void
    {
        if ($this->name !== '') {
            Script::run($this->name, $this->script, $this);
        }
    }

    public function failed(): void
    {
        Script::note("$this->name failed");
    }
}
