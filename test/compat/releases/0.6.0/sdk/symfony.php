<?php

// Dispatches messages in each way that release 0.6.0 offers in Symfony. It runs in the application of that release's tests.

declare(strict_types=1);

use App\Message;
use Symfony\Component\Messenger\Stamp\DelayStamp;

$bus->dispatch(new Message('audited', ['throw new DomainException()']));
$bus->dispatch(new Message('large', ['//' . str_repeat('x', 600_000)], ['key' => 'acme', 'priority' => 'low', 'meta.shop' => 'a']));
foreach (['dropped', 'debounced'] as $name) {
    $bus->dispatch(new Message($name, [], ['unique' => 'doc', 'debounce' => '10ms']));
}
$bus->dispatch(new Message('delayed'), [new DelayStamp(10)]);
$transports->get('json')->send(new Symfony\Component\Messenger\Envelope(new Message('json')));
echo $transports->get('json')->getMessageCount();
