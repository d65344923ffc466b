<?php
/** PhpRedis, the extension: commands, transactions, scripts. */
require __DIR__ . '/../programs/setup.php';

function open(int $port): Redis
{
    $client = new Redis();
    $client->connect('127.0.0.1', $port, 5, null, 0, 30);
    return $client;
}

run([
    'basic' => function (array $ports): string {
        [$first, $last] = [open($ports[0]), open(end($ports))];
        $first->flushAll();
        same($first->set('k', "v\0\xff"), true);
        same($last->get('k'), "v\0\xff");
        same($first->set('lock', 'me', ['nx', 'px' => 30000]), true);
        same($last->set('lock', 'you', ['nx', 'px' => 30000]), false);
        $delete = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";
        same($last->eval($delete, ['lock', 'me'], 1), 1);
        same($first->multi()->incr('n')->hSet('h', 'f', '1')->exec(), [1, 1]);
        same($last->hGetAll('h'), ['f' => '1']);
        $last->watch('n');
        $first->incr('n');
        same($last->multi()->set('n', '0')->exec(), false);
        same($first->rPush('l', 'a', 'b'), 2);
        same($last->blPop(['l'], 1), ['l', 'a']);
        same($first->zAdd('z', 1, 'a', 2, 'b'), 2);
        same($last->zRange('z', 0, -1, true), ['a' => 1.0, 'b' => 2.0]);
        for ($i = 0; $i < 100; $i++) {
            $first->set("scan:$i", '1');
        }
        $first->setOption(Redis::OPT_SCAN, Redis::SCAN_RETRY);
        [$cursor, $found] = [null, []];
        while (($keys = $first->scan($cursor, 'scan:*')) !== false) {
            array_push($found, ...$keys);
        }
        same(count(array_unique($found)), 100);
        return 'commands, transactions, scripts over ' . count($ports) . ' nodes';
    },
    'failover' => function (array $ports): string {
        $clients = array_map('open', $ports);
        $clients[0]->del('failover');
        return throughLeaderDeath(fn (int $cycle) => same($clients[$cycle % count($clients)]->incr('failover'), $cycle));
    },
]);
