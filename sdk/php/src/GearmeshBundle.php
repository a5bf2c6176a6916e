<?php

declare(strict_types=1);

namespace Gearmesh;

use Gearmesh\Messenger\TransportFactory;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Bundle\Bundle;

/** Adds the transport to a Symfony application. */
final class GearmeshBundle extends Bundle
{
    public function build(ContainerBuilder $container): void
    {
        $container->register(TransportFactory::class, TransportFactory::class)
            ->addTag('messenger.transport_factory')
            ->addTag('kernel.event_subscriber');
    }
}
