/** cache-manager with @keyv/redis: a cache at each node. */
import KeyvRedis from '@keyv/redis';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

function open(ports, namespace) {
  return ports.map((port) => {
    const adapter = noErrors(new KeyvRedis(`redis://127.0.0.1:${port}`, { throwOnErrors: true }), `adapter ${port}`);
    return createCache({ stores: [noErrors(new Keyv({ store: adapter, namespace }), `node ${port}`)] });
  });
}

await run({
  async basic(ports) {
    const caches = open(ports, 'cache');
    const [first, last] = [caches[0], caches.at(-1)];
    await first.clear();
    await first.set('a', { name: 'Ada' });
    assert.deepEqual(await last.get('a'), { name: 'Ada' });
    await first.mset([
      { key: 'b', value: 1 },
      { key: 'c', value: 2, ttl: 200 },
    ]);
    assert.deepEqual(await last.mget(['b', 'c', 'none']), [1, 2, undefined]);
    let computed = 0;
    const compute = () => {
      computed += 1;
      return `value ${computed}`;
    };
    assert.equal(await first.wrap('w', compute, 60_000), 'value 1');
    assert.equal(await last.wrap('w', compute, 60_000), 'value 1');
    assert.equal(computed, 1);
    await pause(250);
    assert.equal(await last.get('c'), undefined);
    await first.del('a');
    assert.equal(await last.get('a'), undefined);
    await last.clear();
    assert.equal(await first.get('b'), undefined);
    await Promise.all(caches.map((cache) => cache.disconnect()));
    return `get, set, wrap, expiry, clear over ${ports.length} nodes`;
  },
  async failover(ports) {
    const caches = open(ports, 'failover');
    const workers = [0, 1, 2, 3].map((index) => ({ index, cycles: 0 }));
    const summary = await throughLeaderDeath(workers, async (worker) => {
      const [writer, reader] = [0, 1].map((offset) => caches[(worker.index + worker.cycles + offset) % caches.length]);
      worker.cycles += 1;
      const key = `${worker.index}:${worker.cycles % 10}`;
      await writer.set(key, worker.cycles);
      assert.equal(await reader.get(key), worker.cycles);
    });
    await Promise.all(caches.map((cache) => cache.disconnect()));
    return summary;
  },
});
