/** A cluster whose nodes are far from each other, and whose clients are next to every node. */
import { strict as assert } from 'node:assert';
import { SLOT_COUNT } from '../../../src/base/ids.ts';
import { tagOfSlot } from '../../../src/base/slots.ts';
import { SimClient } from '../client.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';

export const ROUND_TRIP_MS = 40;
const PARTITIONS = 8;

/** With three nodes, n1 leads the partitions 1, 4 and 7. */
export const keyIn = (partition: number): string => `{${tagOfSlot((SLOT_COUNT * partition) / PARTITIONS - 1)}}`;
export const LOCK = `${keyIn(1)}lock`;
export const ACQUIRE = ['KAHUNA.LOCK', 'ACQUIRE', LOCK, 'o', 'PX', 600_000];
export const multi = (...commands) => [['MULTI'], ...commands, ['EXEC']];
export const fenced = (key: string, ...holder) => multi(['KAHUNA.FENCE', LOCK, ...holder], ['SET', key, 1]);

/** `roundTripMs` is a number, or a function of the names of two nodes. */
export async function startDistant({ roundTripMs = ROUND_TRIP_MS, syncMs = 0.1, settings, ...changes } = {}) {
  const latencyMs = (...hosts: string[]): number => {
    if (!hosts.every((host) => /^n\d$/.test(host))) return 0;
    return (typeof roundTripMs === 'number' ? roundTripMs : roundTripMs(hosts)) / 2;
  };
  const disks = { diskMs: { min: syncMs, max: syncMs }, hasSlowReads: false };
  const cluster = await DistantCluster.start({ partitions: PARTITIONS, ...disks, ...changes }, { latencyMs, settings });
  await cluster.pass(10_000);
  return { cluster, machine: cluster.rolesOf(1).machine };
}

class DistantCluster extends ScriptedCluster {
  /** The time until the last request has succeeded, in ms. */
  async timed(machine, ...requests): Promise<number> {
    const sent = this.send(machine, ...requests);
    const ms = await this.until('it is answered', () => sent.outcome !== null);
    assert.equal(sent.outcome.kind, 'ok', sent.outcome.error);
    return ms;
  }

  /** Starts clients that repeat their requests without a pause. Returns the growing list of their outcomes. */
  keepBusy(clientCount: number, machineOf, requestsOf): string[] {
    const kinds = [];
    const repeat = async (i: number) => {
      const client = new SimClient(this.world, `busy${i}`, machineOf(i).name);
      for (;;) kinds.push((await client.pipeline(requestsOf(i))).at(-1).kind);
    };
    for (let i = 0; i < clientCount; i++) void repeat(i);
    return kinds;
  }
}
