/** redis-om's plain parts: entities as hashes. Its searches need a module of Redis. */
import { createClient } from 'redis';
import { EntityId, Repository, Schema } from 'redis-om';

import { assert, noErrors, run, throughLeaderDeath } from '../programs/setup.mjs';

const FIELDS = { name: { type: 'string' }, age: { type: 'number' }, isAdmin: { type: 'boolean' }, tags: { type: 'string[]' } };

async function open(ports, name) {
  const clients = ports.map((port) => noErrors(createClient({ url: `redis://127.0.0.1:${port}` }), `node ${port}`));
  await Promise.all(clients.map((client) => client.connect()));
  const schema = new Schema(name, FIELDS, { dataStructure: 'HASH' });
  const close = () => Promise.all(clients.map((client) => client.quit()));
  return { repositories: clients.map((client) => new Repository(schema, client)), close };
}

await run({
  async basic(ports) {
    const { repositories, close } = await open(ports, 'person');
    const [first, last] = [repositories[0], repositories.at(-1)];
    const ada = await first.save({ name: 'Ada', age: 36, isAdmin: true, tags: ['x', 'y'] });
    const id = ada[EntityId];
    assert.equal(JSON.stringify(await last.fetch(id)), JSON.stringify({ name: 'Ada', age: 36, isAdmin: true, tags: ['x', 'y'] }));
    await last.save({ ...ada, age: 37 });
    assert.equal((await first.fetch(id)).age, 37);
    await first.save('fixed', { name: 'Bob' });
    await first.expire('fixed', 100);
    await last.remove(id, 'fixed');
    assert.equal(JSON.stringify(await first.fetch(id)), '{"tags":[]}');
    await close();
    return `save, fetch, expire, remove over ${ports.length} nodes`;
  },
  async failover(ports) {
    const { repositories, close } = await open(ports, 'failover');
    const workers = [0, 1, 2, 3].map((index) => ({ index, cycles: 0 }));
    const summary = await throughLeaderDeath(workers, async (worker) => {
      const [writer, reader] = [0, 1].map((offset) => repositories[(worker.index + offset) % repositories.length]);
      worker.cycles += 1;
      const id = `${worker.index}:${worker.cycles % 10}`;
      await writer.save(id, { name: 'x', age: worker.cycles });
      assert.equal((await reader.fetch(id)).age, worker.cycles);
    });
    await close();
    return summary;
  },
});
