/** @keyv/redis: a Keyv store at each node. */
import KeyvRedis from '@keyv/redis';
import { Keyv } from 'keyv';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

function open(ports, namespace) {
  return ports.map((port) => {
    const adapter = noErrors(new KeyvRedis(`redis://127.0.0.1:${port}`, { throwOnErrors: true }), `adapter ${port}`);
    return noErrors(new Keyv({ store: adapter, namespace, throwOnErrors: true }), `node ${port}`);
  });
}

await run({
  async basic(ports) {
    const stores = open(ports, 'cache');
    const others = open(ports, 'other');
    const [first, last] = [stores[0], stores.at(-1)];
    await Promise.all([first.clear(), others[0].clear()]);
    await first.set('a', { name: 'Ada', tags: ['x', 'é'] });
    assert.deepEqual(await last.get('a'), { name: 'Ada', tags: ['x', 'é'] });
    assert.equal(await others[0].get('a'), undefined);
    await first.set('short', 1, 1_000);
    assert.equal(await last.get('short'), 1);
    await pause(1_100);
    assert.equal(await last.has('short'), false);

    const keys = Array.from({ length: 200 }, (_, index) => `key ${index}`);
    await first.setMany(keys.map((key, value) => ({ key, value, ttl: 60_000 })));
    assert.deepEqual(await last.getMany(keys), keys.map((_, value) => value));
    assert.deepEqual(await last.hasMany(['key 1', 'none']), [true, false]);
    assert.deepEqual(await first.deleteMany(keys.slice(0, 50)), Array(50).fill(true));
    const found = [];
    for await (const [key] of last.iterator()) found.push(key);
    assert.deepEqual(found.sort(), ['a', ...keys.slice(50)].sort());
    await others[0].set('b', 1);
    await last.clear();
    assert.deepEqual([await first.has('a'), await others.at(-1).get('b')], [false, 1]);
    await Promise.all([...stores, ...others].map((store) => store.disconnect()));
    return `get, set, expiry, many keys, iterator, clear over ${ports.length} nodes`;
  },
  async failover(ports) {
    const stores = open(ports, 'failover');
    const workers = [0, 1, 2, 3].map((index) => ({ index, cycles: 0 }));
    const summary = await throughLeaderDeath(workers, async (worker) => {
      const [writer, reader] = [0, 1].map((offset) => stores[(worker.index + worker.cycles + offset) % stores.length]);
      worker.cycles += 1;
      const key = `${worker.index}:${worker.cycles % 10}`;
      await writer.set(key, worker.cycles);
      assert.equal(await reader.get(key), worker.cycles);
    });
    await Promise.all(stores.map((store) => store.disconnect()));
    return summary;
  },
});
