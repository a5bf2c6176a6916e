<?php

declare(strict_types=1);

namespace Gearmesh;

use Gearmesh\Messenger\TransportFactory;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Bundle\Bundle;

/** Adds the transport to a Symfony application. */
final class GearmeshBundle extends Bundle implements CompilerPassInterface
{
    public function build(ContainerBuilder $container): void
    {
        $container->register(TransportFactory::class, TransportFactory::class)
            ->addTag('messenger.transport_factory')
            ->addTag('kernel.event_subscriber');
        $container->addCompilerPass($this);
    }

    /** @internal */
    public function process(ContainerBuilder $container): void
    {
        if ($container->has($listener = 'messenger.failure.send_failed_message_to_failure_transport_listener')) {
            $container->getDefinition(TransportFactory::class)->setArgument(0, $container->findDefinition($listener)->getArgument(0));
        }
    }
}
