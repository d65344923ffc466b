/** The kinds of arguments that sub-commands share. Readers throw commander's error, so nothing is sent. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { timestampFromMs } from '../../base/hlc.ts';
import { durationHint, showDuration } from '../../config/kinds.ts';
import type { Word } from './context.ts';
import { readTimeMs } from './times.ts';

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const COUNT_MAX = 100_000;
const ADDRESSES_MAX = 9;
const LEASE_MS_DEFAULT = 30_000;

/** Adds a command that has --json. */
export function addTool(parent: Command, usage: string, description: string): Command {
  return parent.command(usage).description(description).option('--json', 'print JSON');
}

/** The words for the options that are given: `{ PX: 5, NX: true, XX: undefined }` is `PX 5 NX`. */
export function given(options: Readonly<Record<string, Word | true | undefined>>): Word[] {
  return Object.entries(options).flatMap(([token, value]) => {
    if (value === undefined) return [];
    return value === true ? [token] : [token, value];
  });
}

/** Stays text, because it may have 64 bits. */
export function readInteger(text: string): string {
  return /^(0|-?[1-9]\d{0,18})$/.test(text) ? text : refuse('a whole number');
}

export function readCount(text: string): number {
  return readCountUpTo(text, COUNT_MAX);
}

export function readCountUpTo(text: string, max: number): number {
  return /^[1-9]\d*$/.test(text) && Number(text) <= max ? Number(text) : refuse(`a number from 1 to ${max}`);
}

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** `host:port,host:port`, with IPv6 addresses in brackets. */
export function readAddresses(text: string): HostAndPort[] {
  const addresses = text.split(',').map((address): HostAndPort => {
    const [, inBrackets, name, port] = /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})$/i.exec(address) ?? [];
    return { host: inBrackets ?? name ?? '', port: Number(port) };
  });
  if (addresses.length <= ADDRESSES_MAX && addresses.every(({ port }) => port >= 1 && port <= 65_535)) return addresses;
  return refuse(`a list of at most ${ADDRESSES_MAX} addresses, such as db1:6379,db2:6379`);
}

/** In ms. The unit is required: `--ttl 30` could be meant as seconds or as milliseconds. */
export function readDuration(text: string): number {
  const [, amount, unit = ''] = /^(\d{1,8})(ms|s|m|h|d)$/.exec(text) ?? [];
  return (
    Number(amount) * (UNIT_MS[unit] ?? refuse(`a duration such as 500ms, 30s, 10m, 1h or 7d${durationHint(text)}`))
  );
}

export function leaseOption(): Option {
  return new Option('--ttl <duration>', 'the lease')
    .argParser(readDuration)
    .default(LEASE_MS_DEFAULT, showDuration(LEASE_MS_DEFAULT));
}

/** A timestamp of the cluster, given as such or as a time. */
export function readTimestamp(text: string): string {
  if (/^\d{1,16}$/.test(text)) return text;
  const ms = readTimeMs(text, Date.now());
  if (ms > 0) return String(timestampFromMs(ms));
  return refuse(
    'a timestamp, or a time such as "5 minutes ago", "2030-01-31 12:00:00" (local) or 2030-01-31T12:00:00Z. ' +
      'The hour in which the clocks change needs a zone',
  );
}

function refuse(wanted: string): never {
  throw new InvalidArgumentError(`It must be ${wanted}.`);
}
