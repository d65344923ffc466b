/** Rewrites the forms of XADD and XTRIM that Redis logs, but accepts only from its primary or its own files. */
import { atOnce } from '../base/in-steps.ts';
import { malformed } from '../values/rdb/malformed.ts';
import { autoIdempotentId } from '../values/streams/auto-idempotent-id.ts';
import type { Request } from './connection.ts';
import { wordOf } from './words.ts';

interface Options {
  /** Of trimming, without LIMIT: Redis logs `MAXLEN ~ n LIMIT m` as an exact trim, and still keeps the LIMIT. */
  readonly trim: readonly Buffer[];
  /** The producer, and the idempotent id unless the entry's content gives it. */
  readonly idempotence: readonly Buffer[];
  /** The id and the content of an entry. */
  readonly rest: readonly Buffer[];
}

const REFERENCE_OPTIONS: readonly string[] = ['KEEPREF', 'DELREF', 'ACKED'];

export function translateXtrim(key: Buffer, args: readonly Buffer[]): Request[] {
  const { trim, rest } = optionsOf(args);
  return [['XTRIM', key, ...trim, ...rest]];
}

/** NOMKSTREAM is left out, because the command is logged only if the stream existed. */
export function translateXadd(key: Buffer, args: readonly Buffer[]): Request[] {
  const { trim, idempotence, rest } = optionsOf(args);
  const [producer, idempotentId] = idempotence;
  if (producer === undefined) return [['XADD', key, ...trim, ...rest]];
  const [id, ...content] = rest;
  if (id === undefined || content.length % 2 !== 0) throw malformed('XADD lacks an argument');
  // A duplicate is logged as it was sent, and adds nothing.
  if (wordOf(id) === '*') return [];
  const requests: Request[] = [
    ['XADD', key, ...rest],
    ['XIDMPRECORD', key, producer, idempotentId ?? autoIdOf(content), id],
  ];
  // XIDMPRECORD needs the entry, which the trim may remove.
  return trim.every((word) => REFERENCE_OPTIONS.includes(wordOf(word)))
    ? requests
    : [...requests, ['XTRIM', key, ...trim]];
}

function autoIdOf(content: readonly Buffer[]): Buffer {
  return Buffer.from(atOnce(autoIdempotentId(content.map((text) => text.toString('latin1')))), 'latin1');
}

function optionsOf(args: readonly Buffer[]): Options {
  const threshold: Buffer[] = [];
  const references: Buffer[] = [];
  const idempotence: Buffer[] = [];
  let at = 0;
  const take = (count: number): Buffer[] => args.slice(at, (at += count));
  for (;;) {
    const word = wordOf(args[at]);
    if (word === 'MAXLEN' || word === 'MINID') threshold.push(...take(/^[=~]$/.test(wordOf(args[at + 1])) ? 3 : 2));
    else if (REFERENCE_OPTIONS.includes(word)) references.push(...take(1));
    else if (word === 'IDMP' || word === 'IDMPAUTO') idempotence.push(...take(word === 'IDMP' ? 3 : 2).slice(1));
    else if (word === 'LIMIT') at += 2;
    else if (word === 'NOMKSTREAM') at++;
    else return { trim: [...threshold, ...references], idempotence, rest: args.slice(at) };
  }
}
