<?php
// `hold.php LIBRARY PORT`: as hold.mjs, with the locks of Symfony and Laravel.
[, $library, $port] = $argv;
$redis = new Redis();
$redis->connect('127.0.0.1', (int) $port);
if ($library === 'symfony') {
    require 'Symfony/Component/Lock/autoload.php';
    $factory = new Symfony\Component\Lock\LockFactory(new Symfony\Component\Lock\Store\RedisStore($redis));
    $lock = $factory->createLock('locks:report', 60, false);
    $steps = ['acquire' => fn () => $lock->acquire(), 'renew' => fn () => $lock->refresh() ?? true];
} else {
    require 'Illuminate/Cache/autoload.php';
    require 'Illuminate/Redis/autoload.php';
    $connection = new Illuminate\Redis\Connections\PhpRedisConnection($redis);
    $lock = new Illuminate\Cache\PhpRedisLock($connection, 'locks:report', 60);
    // This version cannot renew a lock.
    $steps = ['acquire' => fn () => $lock->acquire(), 'renew' => fn () => true];
}
while (($line = fgets(STDIN)) !== false) {
    if (!$steps[trim($line)]()) {
        exit(1);
    }
    echo "done\n";
}
