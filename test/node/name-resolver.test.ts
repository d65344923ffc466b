import assert from 'node:assert/strict';
import { LookupProcess } from '../../src/node/lookup-process.ts';
import { KNOWN_WAIT_MS, NameResolver, UNKNOWN_WAIT_MS } from '../../src/node/name-resolver.ts';
import { within } from '../../compat/harness/wait.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

class World {
  readonly time = new VirtualTime();
  address: string | null = '10.0.0.1';
  delayMs = 1;
  lookups = 0;
  readonly #resolver = new NameResolver(async () => {
    this.lookups++;
    await new Promise<void>((resolve) => this.time.after(this.delayMs, resolve));
    if (this.address === null) throw new Error('ENOTFOUND');
    return [{ address: this.address, family: 4 }];
  }, this.time);

  /** The address or the error, which must be there after this time. */
  async resolve(withinMs: number, host = 'a'): Promise<string> {
    let outcome = 'still waiting';
    this.#resolver.resolve(host).then(
      ([{ address }]) => (outcome = address),
      (error: Error) => (outcome = error.message),
    );
    await this.time.pass(withinMs);
    return outcome;
  }
}

describe('name-resolver', () => {
  it('does not look up addresses', async () => {
    const world = new World();
    assert.deepEqual([await world.resolve(0, '::1'), world.lookups], ['::1', 0]);
  });

  it('notices a changed address at the next use', async () => {
    const world = new World();
    assert.equal(await world.resolve(1), '10.0.0.1');
    world.address = '10.0.0.2';
    assert.equal(await world.resolve(1), '10.0.0.2');
  });

  it('uses the last address while the name server is slow or fails, and the new one when it has come', async () => {
    const world = new World();
    await world.resolve(1);
    world.address = null;
    assert.equal(await world.resolve(1), '10.0.0.1');
    [world.address, world.delayMs] = ['10.0.0.2', 5_000];
    assert.equal(await world.resolve(KNOWN_WAIT_MS), '10.0.0.1');
    await world.time.pass(5_000);
    assert.equal(await world.resolve(KNOWN_WAIT_MS), '10.0.0.2');
  });

  it('gives a reason in time, runs one look-up for a name, and profits from its late answer', async () => {
    const world = new World();
    world.delayMs = 2.5 * UNKNOWN_WAIT_MS;
    for (let i = 0; i < 2; i++) assert.match(await world.resolve(UNKNOWN_WAIT_MS), /^the name a .* not answered/);
    assert.deepEqual([await world.resolve(UNKNOWN_WAIT_MS), world.lookups], ['10.0.0.1', 1]);
  });

  it('names the failure of a name that was never found', async () => {
    const world = new World();
    world.address = null;
    assert.equal(await world.resolve(1), 'the name a does not resolve: ENOTFOUND');
  });
});

describe('lookup-process', () => {
  it('reports a process that cannot start, and then asks the system through a new one', async () => {
    const lookups = new LookupProcess();
    const { execPath } = process;
    process.execPath = '/no/such/program';
    const failed = lookups.lookUp('localhost');
    process.execPath = execPath;
    await assert.rejects(within('the failure', 60_000, failed), /the process for look-ups failed: .*ENOENT/);
    const addresses = await within('the look-up', 60_000, lookups.lookUp('localhost'));
    assert.ok(addresses.some(({ address }) => address === '127.0.0.1' || address === '::1'));
  });
});
