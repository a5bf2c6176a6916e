<?php

declare(strict_types=1);

// The autoloader of the application is not used, because it can run code of the application.
foreach (['../GearmeshException', 'Settings', 'Response', 'Transfer', 'Nodes', 'Connection', 'HeldJob', 'HeartbeatProcess'] as $name) {
    require __DIR__ . "/$name.php";
}

// A signal for all processes of a service lets the worker finish its job, which needs the heartbeat until then.
if (function_exists('pcntl_signal')) {
    foreach ([SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2] as $signal) {
        pcntl_signal($signal, SIG_IGN);
    }
}
if (function_exists('posix_setsid')) {
    posix_setsid();
}
if (extension_loaded('curl')) {
    file_put_contents('php://fd/3', "ready\n");
    (new Gearmesh\Internal\HeartbeatProcess((int) $argv[1]))->run();
}
