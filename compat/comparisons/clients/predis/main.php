<?php
/** Predis: commands, pipelines, transactions, scripts. */
require __DIR__ . '/../programs/setup.php';
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

function open(int $port): Predis\Client
{
    return new Predis\Client(['host' => '127.0.0.1', 'port' => $port, 'read_write_timeout' => 30]);
}

run([
    'basic' => function (array $ports): string {
        [$first, $last] = [open($ports[0]), open(end($ports))];
        $first->flushall();
        same((string) $first->set('k', 'v'), 'OK');
        same($last->get('k'), 'v');
        same($first->set('k', 'w', 'PX', 30000, 'NX'), null);
        same($last->pipeline(fn ($pipe) => $pipe->incr('n') && $pipe->incr('n')), [1, 2]);
        same($first->transaction(fn ($block) => $block->incr('n') && $block->hset('h', 'f', '1')), [3, 1]);
        same($last->hgetall('h'), ['f' => '1']);
        same($last->eval("return redis.call('incrby', KEYS[1], ARGV[1])", 1, 'n', 7), 10);
        same($first->sadd('s', ['a', 'b']), 2);
        same($last->scard('s'), 2);
        $found = [];
        foreach (new Predis\Collection\Iterator\Keyspace($last, '?') as $key) {
            $found[] = $key;
        }
        sort($found);
        same($found, ['h', 'k', 'n', 's']);
        return 'commands, pipelines, transactions, scripts over ' . count($ports) . ' nodes';
    },
    'failover' => function (array $ports): string {
        $clients = array_map('open', $ports);
        $clients[0]->del('failover');
        return throughLeaderDeath(fn (int $cycle) => same($clients[$cycle % count($clients)]->incr('failover'), $cycle));
    },
]);
