<?php
$client= new GearmanClient();
$client->addServer();
// The original example calls do(). Version 1.0 of the PHP extension renamed this method to doNormal().
$do= method_exists($client, "do") ? "do" : "doNormal";
print $client->$do("reverse", "Hello World!");
