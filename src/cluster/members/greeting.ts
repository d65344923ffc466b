/**
 * The first messages of a link, by which two nodes find out whether their builds can run in one cluster. Neither
 * handles or sends anything else before it has read the other's greeting.
 *
 * The cluster's version at the sender comes first (transport/channel.ts); it is absent up to version 3.
 *
 * Release 0.2.0 sends the same, after its address and its blank groups. Release 0.1.0 sends no greeting. It is
 * recognised by any other message, at the latest by its first keep-alive message.
 */
import * as s from '../../base/schema.ts';
import type { Channel } from '../../transport/channel.ts';
import { LINK_KINDS } from '../../transport/frames.ts';
import { defineMessage, sendOver } from '../message-table.ts';
import { type KnownVersions, newestOf } from '../versions.ts';
import { BLANK } from './bootstrap.ts';
import { ADDRESS, TLS_PORT } from './peers.ts';

/** The newest data format that the sender reads. */
const FORMAT = defineMessage({ name: 'format', kind: 53, since: 3, schema: s.u32 });

/** The newest version that the sender knows. It ends the greeting. */
export const PROTOCOL = defineMessage({ name: 'protocol', kind: 58, since: 3, schema: s.u32 });

export interface Greeting {
  /** 0 if the sender did not say. */
  readonly clusterVersion: number;
  readonly dataFormat: number;
  readonly newestVersion: number;
}

const BEFORE_GREETING: ReadonlySet<number> = new Set([ADDRESS.kind, TLS_PORT.kind, BLANK.kind]);

export function sendGreeting(channel: Pick<Channel, 'begin' | 'end' | 'flush'>, known: KnownVersions): void {
  const { dataFormat, number } = newestOf(known);
  sendOver(channel, FORMAT, dataFormat);
  sendOver(channel, PROTOCOL, number);
}

/** Rejects if the connection ends or stays silent first. */
export function readGreeting(channel: Pick<Channel, 'preview'>): Promise<Greeting> {
  const greeting = { clusterVersion: 0, dataFormat: 0, newestVersion: 0 };
  return channel.preview((kind, payload) => {
    if (kind === LINK_KINDS.version) greeting.clusterVersion = s.decode(s.u32, payload);
    else if (kind === FORMAT.kind) greeting.dataFormat = s.decode(FORMAT.schema, payload);
    else if (kind === PROTOCOL.kind) return { ...greeting, newestVersion: s.decode(PROTOCOL.schema, payload) };
    else if (!BEFORE_GREETING.has(kind)) return greeting;
    return null;
  });
}

export interface Incompatibility {
  /** The node whose build is too old. */
  readonly outdated: 'this' | 'other';
  readonly reason: string;
}

/** Null if a node with this build and at this version of the cluster can work with the sender of the greeting. */
export function incompatibilityOf(known: KnownVersions, current: number, other: Greeting): Incompatibility | null {
  const [oldest] = known;
  if (other.clusterVersion > newestOf(known).number)
    return { outdated: 'this', reason: tooOldFor(known, other.clusterVersion) };
  if (other.newestVersion < oldest.number || other.dataFormat < oldest.dataFormat) {
    const reason =
      'the other node runs a release before 0.4.0, which is too old to run beside this build: upgrade all nodes to ' +
      '0.4.0 first (from 0.2.0 on), or stop them all and then start them with this build (docs/operations/upgrades.md)';
    return { outdated: 'other', reason };
  }
  if (other.newestVersion >= current) return null;
  const reason = `the cluster has version ${current}, and the build of the other node knows versions up to ${other.newestVersion}: upgrade that node`;
  return { outdated: 'other', reason };
}

export function tooOldFor(known: KnownVersions, clusterVersion: number): string {
  return `the cluster has version ${clusterVersion}, and this build knows versions up to ${newestOf(known).number}: upgrade this node`;
}
