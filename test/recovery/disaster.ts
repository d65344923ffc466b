/** A cluster in virtual time that stops dead at any instant, and the node that is recovered from some of its machines. */
import assert from 'node:assert/strict';
import type { Entries } from '../../src/backup/chunks.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { tagOfSlot } from '../../src/base/slots.ts';
import { type SalvageOptions, salvage } from '../../src/recovery/salvage.ts';
import type { Source } from '../../src/recovery/survivor.ts';
import { isFloorName } from '../../src/values/locks/floors.ts';
import { connect, open } from '../backup/virtual-cluster.ts';
import { Scene, THREE } from '../node/scene.ts';
import { joined, type SmallClusterOptions } from '../node/small-cluster.ts';

export type Call = (...argv: readonly unknown[]) => Promise<any>;

/** Hash tags in the first and in the second of two partitions. */
export const A = `{${tagOfSlot(1)}}`;
export const B = `{${tagOfSlot(16_000)}}`;

export class Disaster {
  readonly scene: Scene;
  /** Lets no time pass. */
  readonly send: Call;
  readonly call: Call;

  private constructor(scene: Scene, send: Call) {
    this.scene = scene;
    this.send = send;
    this.call = (...argv) => scene.cluster.finished(send(...argv));
  }

  /** Three nodes with two partitions, unless the options differ. Each partition is at its preferred leader: n1, n2 … */
  static async start(options: SmallClusterOptions = {}): Promise<Disaster> {
    const scene = await Scene.start({ members: THREE, latencyMs: 1, ...options });
    const { cluster } = scene.nodes.get('n1');
    await scene.cluster.time.until(() => cluster.partitions().every(({ leader, replicas }) => leader === replicas[0]));
    await scene.cluster.time.pass(100);
    return new Disaster(scene, await connect(scene.cluster));
  }

  pass(ms: number): Promise<void> {
    return this.scene.cluster.time.pass(ms);
  }

  sourceOf(name: string, crash: 'process' | 'machine-rotation' = 'process'): Source {
    const machine = this.scene.cluster.machine(name);
    machine.device.crash(crash);
    return {
      name,
      // Syncs would wait for the time of the old cluster.
      disk: joined({ ...machine, synced: null }),
      directory: '/data',
      openCopy: async () => ({ store: machine.device.open(), isTailTorn: false, directory: '/data/data' }),
    };
  }

  /** The time of the old cluster must not pass any more. `skipsFloors` saves time in a test that takes no locks. */
  async recover(
    survivors: readonly (string | Source)[],
    options: Partial<SalvageOptions> & { skipsFloors?: boolean } = {},
  ) {
    const fresh = await open();
    const { time } = fresh.cluster;
    await time.pass(Math.max(0, this.scene.cluster.time.wallMs() - time.wallMs()));
    const sources = survivors.map((one) => (typeof one === 'string' ? this.sourceOf(one) : one));
    async function* wanted(entries: Entries): Entries {
      for await (const entry of entries) if (options.skipsFloors !== true || !isFloorName(entry.key)) yield entry;
    }
    const load: SalvageOptions['load'] = (entries) => loadEntries(fresh.node.backups, wanted(entries));
    const report = await fresh.cluster.finished(
      salvage(sources, { clock: time, timers: time, advance: 0, load, ...options }),
    );
    await time.pass(500);
    assert.deepEqual(fresh.cluster.failures, []);
    return { report, call: fresh.call as Call, time };
  }
}

const READS: Readonly<Record<string, (call: Call, key: string) => Promise<unknown>>> = {
  string: (call, key) => call('GET', key),
  list: (call, key) => call('LRANGE', key, 0, -1),
  set: async (call, key) => (await call('SMEMBERS', key)).sort(),
  zset: (call, key) => call('ZRANGE', key, 0, -1, 'WITHSCORES'),
  stream: async (call, key) => [await call('XRANGE', key, '-', '+'), await call('XINFO', 'GROUPS', key)],
  hash: async (call, key) => {
    const fields = (await call('HKEYS', key)).sort();
    const ends = await call('HPEXPIRETIME', key, 'FIELDS', fields.length, ...fields);
    return [fields, await call('HMGET', key, ...fields), ends, await call('HLEN', key)];
  },
};

/** All keys of the first three databases, with their values and times of expiry. */
export async function contentOf(call: Call): Promise<Record<string, unknown>> {
  const content: Record<string, unknown> = {};
  for (const database of [2, 1, 0]) {
    await call('SELECT', database);
    for (const key of await call('KEYS', '*')) {
      const type = await call('TYPE', key);
      content[`${database} ${key}`] = [await READS[type.text ?? type](call, key), await call('PEXPIRETIME', key)];
    }
  }
  return content;
}

/** Small and large values of each type. */
export async function fill(call: Call, tag: string): Promise<void> {
  const later = 4_000_000_000_000;
  for (const count of [3, 200]) {
    const names = Array.from({ length: count }, (_, i) => `element-${i}`);
    await call('SET', `${tag}string${count}`, 'x'.repeat(count * 200), 'PXAT', later);
    await call('RPUSH', `${tag}list${count}`, ...names);
    await call('SADD', `${tag}set${count}`, ...names);
    await call('ZADD', `${tag}zset${count}`, ...names.flatMap((name, i) => [-i, name]));
    await call('HSET', `${tag}hash${count}`, ...names.flatMap((name) => [name, name]));
    await call('HPEXPIREAT', `${tag}hash${count}`, later, 'FIELDS', 1, 'element-1');
    await call('PEXPIREAT', `${tag}set${count}`, later + 1);
    for (const i of [1, 2, 3]) await call('XADD', `${tag}stream${count}`, `${i}-1`, 'field', 'y'.repeat(count * 5));
    await call('XGROUP', 'CREATE', `${tag}stream${count}`, 'group', 0);
    await call('XREADGROUP', 'GROUP', 'group', 'reader', 'COUNT', 1, 'STREAMS', `${tag}stream${count}`, '>');
  }
  await call('XGROUP', 'CREATE', `${tag}empty`, 'group', '$', 'MKSTREAM');
  await call('SETBIT', `${tag}sparse`, 1_000_000, 1);
}
