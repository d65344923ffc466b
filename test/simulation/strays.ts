/**
 * Records in the data of one replica that no log entry has written, as if LevelDB had lost their deletion. Their seals
 * are valid and clients do not use their keys. So only the comparison of replicas (src/cluster/scrub/scrub.ts) can find them,
 * and workloads do not notice them meanwhile.
 */
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { encodeKeyRecord } from '../support/key-records.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { World } from './world.ts';

/** A database that no workload uses. */
const DATABASE = 15;

interface Stray {
  readonly key: Uint8Array;
  readonly slot: number;
  /** The machines with a replica of its partition, when a node was last there to ask. */
  members: readonly SimMachine[];
}

export class Strays {
  readonly #world: World;
  readonly #strays: Stray[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** False if the machine has no live replica of the group. */
  plant(machine: SimMachine, group: number): boolean {
    const cluster = this.#world.running(machine)?.cluster;
    const replica = cluster?.engine.replicas.get(group);
    const partition = cluster?.partitions().find(({ id }) => id === group);
    if (replica === undefined || partition === undefined) return false;
    const { lastTimestamp } = replica.applier.state;
    const slot = partition.firstSlot + (this.#strays.length % (partition.lastSlot - partition.firstSlot + 1));
    const key = encodeRecordKey(slot, DATABASE, `stray ${this.#strays.length}`);
    machine.device.add(key, sealRecord(key, Math.max(1, lastTimestamp), encodeKeyRecord('back again', 0)));
    const members = partition.replicas.flatMap((node) => this.#world.machineOf(node) ?? []);
    this.#strays.push({ key, slot, members });
    this.#world.trace(`${machine.name}: a deleted record of group ${group} comes back`);
    return true;
  }

  has(key: Uint8Array): boolean {
    return this.#strays.some((stray) => Buffer.compare(stray.key, key) === 0);
  }

  get count(): number {
    return this.#strays.length;
  }

  /**
   * True if some replica has a record that another one lacks. (A leader that restores other replicas copies its own
   * records to them.)
   */
  get areLeft(): boolean {
    return this.#strays.some((stray) => {
      const world = this.#world;
      const replicas = world.running(world.leaderOf(0)?.machine)?.cluster.partitionOfSlot(stray.slot).replicas;
      if (replicas !== undefined) stray.members = replicas.flatMap((node) => world.machineOf(node) ?? []);
      const { key, members } = stray;
      const holders = members.filter(({ device }) => device.has(key)).length;
      return holders > 0 && holders < members.length;
    });
  }
}
