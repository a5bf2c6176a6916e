<?php

declare(strict_types=1);

// The console of Symfony. `console.php eval CODE` runs code with `$bus` and `$transports`.
require 'Symfony/Bundle/FrameworkBundle/autoload.php';
foreach (['Console', 'Messenger', 'Yaml', 'Serializer', 'PropertyAccess'] as $component) {
    require_once "Symfony/Component/$component/autoload.php";
}
// Debian has this in a package of its own from Symfony 6 on.
require_once 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';
require __DIR__ . '/vendor/autoload.php';

$kernel = new App\Kernel('prod', false);
if ($argv[1] !== 'eval') {
    exit((new Symfony\Bundle\FrameworkBundle\Console\Application($kernel))->run());
}
$kernel->boot();
$bus = $kernel->getContainer()->get('bus');
$transports = $kernel->getContainer()->get('transports');
eval('use App\{Message, Script}; use Symfony\Component\Messenger\{Envelope, Stamp};' . "$argv[2];");
