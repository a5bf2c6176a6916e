<?php

declare(strict_types=1);

namespace App;

final class Handler
{
    public function __invoke(Message $message): void
    {
        Script::run($message->name, $message->tries, $message);
    }

    /** A second handler, which a retry must not call again. */
    public function audit(Message $message): void
    {
        if ($message->name === 'audited') {
            Script::note('audit');
        }
    }
}
