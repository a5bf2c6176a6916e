<?php

declare(strict_types=1);

namespace App;

class Message
{
    public function __construct(public string $name, public array $tries = [], public array $options = [])
    {
    }

    public function gearmeshOptions(): array
    {
        return $this->options;
    }
}
