/** A script that never ends, on real nodes. Virtual time cannot pass while one runs. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { RespClient } from '../../compat/harness/client.ts';
import { type KahunaCluster, startKahuna } from '../../compat/harness/kahuna.ts';
import { Kahuna } from '../../src/client/index.ts';
import { until } from '../client/servers.ts';
import { LEFT, RIGHT } from './scene.ts';

const BUSY = /^BUSY Redis is busy running a script/;
const outcome = (request: Promise<unknown>): Promise<string> => request.then(String, (error: Error) => error.message);

for (const partitions of [1, 2]) {
  describe(`a busy script on three nodes with ${partitions} partition(s)`, () => {
    let cluster: KahunaCluster;
    let clients: Redis[];
    const opened: Redis[] = [];
    const connect = (node: number): Redis => {
      opened.push(new Redis(cluster.endpoints[node].port, '127.0.0.1'));
      return opened.at(-1);
    };

    before(async () => {
      cluster = await startKahuna({ nodes: 3, partitions, args: ['--lua-time-limit', '20'] });
      clients = [0, 1, 2].map(connect);
      await clients[0].function('LOAD', "#!lua name=l\nredis.register_function('f', function() return 1 end)");
      await clients[0].acl('SETUSER', 'limited', 'on', 'nopass', '+@all', '~{*');
    });

    after(async () => {
      for (const client of opened) client.disconnect();
      await cluster.stop();
    });

    it('is shown by FUNCTION STATS with the words of its client, if it is a function', async () => {
      const code =
        "redis.register_function{function_name='Loop', flags={'no-writes'}, callback=function() while true do end end}";
      await clients[0].function('LOAD', `#!lua name=looping\n${code}`);
      for (const [node, name] of ['fcall', 'FCALL', 'fCall_Ro'].entries()) {
        const words = [name, 'lOOp', '1', LEFT, 'a'];
        const caller = await RespClient.connect(cluster.endpoints[node]);
        const ended = caller.call(...words);
        let shown: unknown;
        await until('a running function', async () => {
          for (const client of clients) shown ??= (await client.function('STATS'))[1]?.[3];
          return shown !== undefined;
        });
        await until('the kill', async () => (await outcome(clients[node].function('KILL'))) === 'OK');
        await ended;
        caller.close();
        assert.deepEqual(shown, words);
      }
    });

    // At least two of the nodes do not run the script.
    for (const node of [0, 1, 2]) {
      it(`refuses what needs its partition, when it was sent to node ${node}`, async () => {
        const [other, limited] = [clients[node], connect(node)];
        await limited.auth('limited', 'any');
        const script = outcome(connect(node).eval('while true do end', 1, LEFT));
        for (const client of partitions === 1 ? clients : [other]) {
          await until('a busy node', async () => BUSY.test(await outcome(client.ping())));
        }
        assert.match(await outcome(other.flushall()), BUSY);
        assert.match(await outcome(other.mset(RIGHT, 1, LEFT, 1)), BUSY);
        assert.match(await outcome(other.mget(RIGHT, LEFT)), BUSY);
        assert.match(await outcome(other.fcall('f', 1, LEFT)), BUSY);
        assert.match(await outcome(limited.eval('return 1', 1, LEFT)), BUSY);
        for (const transaction of [other.multi().incr(LEFT), other.multi().incr(LEFT).echo('x')]) {
          assert.match(await outcome(transaction.exec()), /^EXECABORT Transaction discarded because of: BUSY/);
        }
        if (partitions === 2) {
          assert.equal(await other.get(RIGHT), null);
          assert.ok((await Promise.all(clients.map((client) => outcome(client.ping())))).includes('PONG'));
        }
        (await Kahuna.connect([`127.0.0.1:${cluster.endpoints[node].port}`])).close();
        assert.equal(await other.script('KILL'), 'OK');
        assert.match(await script, /Script killed by user/);
        for (const client of clients)
          await until('an idle node', async () => (await outcome(client.ping())) === 'PONG');
        assert.deepEqual(await other.mget(LEFT, RIGHT), [null, null]);
      });
    }
  });
}
