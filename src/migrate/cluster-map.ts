/**
 * The primaries of a Redis Cluster, and their slots.
 *
 * An import follows one stream for each primary, and the streams have no common order. That is correct only while no
 * key passes from one primary to another. So the slot map must stay as it was at the start, in the view of every
 * primary: one that is cut off does not know that it has been replaced, but the others do.
 */
import { isIP } from 'node:net';
import { messageOf } from '../base/errors.ts';
import { SLOT_COUNT } from '../base/ids.ts';
import { slotOfKey } from '../base/slots.ts';
import type { Connection } from './connection.ts';
import type { SourceAddress } from './replica-link.ts';
import { counted, printable } from './words.ts';

/** A primary's role in its cluster. */
export interface Membership {
  serves(key: Buffer): boolean;
  /** Throws unless the primary behind this connection still has the slot map with which the import began. */
  mustBeUnchanged(redis: Connection): Promise<void>;
}

export interface SourceNode {
  /** For messages. */
  readonly name: string;
  readonly address: SourceAddress;
  /** Null for a Redis without cluster mode. */
  readonly membership: Membership | null;
}

/** A line of CLUSTER NODES. */
interface ListedNode {
  readonly id: string;
  readonly flags: readonly string[];
  /** `5` or `0-5460`. */
  readonly ranges: readonly string[];
}

type SlotsReply = [first: string, last: string, primary: [host: Buffer | null, port: string, id: Buffer]][];

/** `seed` is connected to `address`, which is any node of the cluster. */
export async function findPrimaries(seed: Connection, address: SourceAddress): Promise<SourceNode[]> {
  const [nodes, slots] = await Promise.all([listNodes(seed), seed.call<SlotsReply>('CLUSTER', 'SLOTS')]).catch(
    (error: unknown) => {
      const advice = /NOPERM/.test(messageOf(error)) ? '. The user needs +cluster|nodes +cluster|slots' : '';
      throw new Error(`Cannot import from this Redis Cluster. ${messageOf(error)}${advice}`, { cause: error });
    },
  );
  const primaries = nodes.filter(({ ranges }) => ranges.length > 0);
  const owners = ownersOfSlots(primaries);
  const map = mapOf(nodes);
  return primaries.map(({ id, flags }): SourceNode => {
    const endpoint = slots.find(([, , primary]) => String(primary[2]) === id)?.[2];
    if (endpoint === undefined) throw new Error('The slot map of the Redis Cluster is changing. Try again later');
    // The given address may lead through a tunnel. An empty host stands for the one that was asked.
    const host = String(endpoint[0] ?? '').replace(/^\??$/, address.host);
    const own = flags.includes('myself') ? address : relocated(address, host, Number(endpoint[1]));
    const name = `Redis at ${printable(own.host)}:${own.port}`;
    const mustBeUnchanged = async (redis: Connection): Promise<void> => {
      const now = await listNodes(redis);
      if (now.some((node) => node.id === id && node.flags.includes('myself')) && mapOf(now) === map) return;
      throw new Error(`The slot map of the Redis Cluster has changed at ${name}, by a failover or a resharding`);
    };
    const serves = (key: Buffer): boolean => owners[slotOfKey(key.toString('latin1'))] === id;
    return { name, address: own, membership: { serves, mustBeUnchanged } };
  });
}

/** Throws while a slot migrates or its primary has failed. */
async function listNodes(redis: Connection): Promise<ListedNode[]> {
  const lines = String(await redis.call<Buffer>('CLUSTER', 'NODES')).split('\n');
  return lines.map((line) => {
    const [id = '', address = '', flagList = '', , , , , , ...ranges] = line.trim().split(' ');
    const flags = flagList.split(',');
    const migrating = ranges.find((range) => range.startsWith('['));
    if (migrating !== undefined) {
      const slot = Number.parseInt(migrating.slice(1), 10);
      throw new Error(`Slot ${slot} of the Redis Cluster is migrating. Let the resharding end first`);
    }
    if (ranges.length > 0 && flags.includes('fail')) {
      throw new Error(`The primary ${printable(address.replace(/@.*/, ''))} of the Redis Cluster has failed`);
    }
    return { id, flags, ranges };
  });
}

/** The id of each slot's primary. Throws unless all slots have one. */
function ownersOfSlots(primaries: readonly ListedNode[]): string[] {
  const owners = new Array<string>(SLOT_COUNT).fill('');
  for (const { id, ranges } of primaries) {
    for (const range of ranges) {
      const [first = 0, last = first] = range.split('-').map(Number);
      owners.fill(id, first, last + 1);
    }
  }
  const lackingCount = owners.filter((id) => id === '').length;
  if (lackingCount === 0) return owners;
  throw new Error(
    `The Redis Cluster has no primary for ${counted(lackingCount, 'slot')}, the first of which is ${owners.indexOf('')}`,
  );
}

function mapOf(nodes: readonly ListedNode[]): string {
  return nodes
    .filter(({ ranges }) => ranges.length > 0)
    .map(({ id, ranges }) => [id, ...ranges].join(' '))
    .sort()
    .join('\n');
}

/** A node that announces no name is expected to have a certificate for the name that the user gave. */
function relocated(address: SourceAddress, host: string, port: number): SourceAddress {
  const isNamed = address.tls !== undefined && isIP(host) === 0;
  return { ...address, host, port, ...(isNamed && { tls: { servername: host } }) };
}
