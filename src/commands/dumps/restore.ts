/**
 * RESTORE (cluster.c, rdb.c rdbLoadObject, Redis 7.2): creates a key from the reply of DUMP, here or in Redis since
 * version 2.6. Bytes that no DUMP can have returned are refused and change nothing.
 */
import type { InSteps } from '../../base/in-steps.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR, fail } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import { isMalformed } from '../../values/rdb/malformed.ts';
import { footerProblemOf, readDump, versionOf } from '../../values/rdb/reader.ts';
import { stringFromBytes } from '../../values/string.ts';
import { beginReplacement } from '../collections/replacement.ts';
import { type Accesses, countOfFrequency, FREQUENCY_MAX } from '../framework/access-frequency.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { absoluteMs, fromWall } from '../framework/expiry-time.ts';
import { after, integer, key, optional, text, token } from '../framework/grammar.ts';
import { REPLACES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import {
  BAD_DUMP,
  BAD_DUMPED_VALUE,
  BUSY_KEY,
  INVALID_FREQ,
  INVALID_IDLETIME,
  INVALID_TTL,
  newerDump,
} from './errors.ts';
import { REDIS_FORMS } from './forms.ts';
import type { Dumped } from './redis-form.ts';

interface RestoreOptions {
  readonly replaces: boolean;
  readonly isAbsolute: boolean;
  /** Null if the command gives neither IDLETIME nor FREQ. */
  readonly accesses: Partial<Accesses> | null;
}

const restore = defineCommand({
  name: 'RESTORE',
  group: 'generic',
  since: '2.6.0',
  summary: 'Creates a key from a value serialized by DUMP.',
  complexity: 'O(N) where N is the number of bytes of the value.',
  flags: ['write', 'denyoom'],
  categories: ['dangerous'],
  keyUses: [REPLACES],
  args: [
    key(),
    integer('ttl'),
    text('serialized-value'),
    optional(token('REPLACE')),
    optional(token('ABSTTL')),
    optional(after('IDLETIME', integer('seconds'))),
    optional(after('FREQ', integer('frequency'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const ttl = args.bytes();
    const dump = args.bytes();
    const options = readOptions(view, args);
    if (!options.replaces && view.find(keyRef.namespace, keyRef.key, 'partial') !== undefined) fail(BUSY_KEY);
    const expiresAtMs = readExpiry(view, keyRef, { argument: ttl, isAbsolute: options.isAbsolute });
    return takeSteps(view, restoreSteps(view, keyRef, { dump, expiresAtMs, accesses: options.accesses }));
  },
});

function readOptions(view: View, args: Args): RestoreOptions {
  let replaces = false;
  let isAbsolute = false;
  let accesses: Partial<Accesses> | null = null;
  while (args.remaining > 0) {
    if (args.maybeToken('REPLACE')) replaces = true;
    else if (args.maybeToken('ABSTTL')) isAbsolute = true;
    else if (args.remaining >= 2 && accesses?.accessCount === undefined && args.maybeToken('IDLETIME')) {
      const idleSeconds = clampToSafe(args.integer());
      if (idleSeconds < 0) fail(INVALID_IDLETIME);
      accesses = { accessedAtSeconds: Math.max(0, Math.floor(view.nowMs / 1_000) - idleSeconds) };
    } else if (args.remaining >= 2 && accesses?.accessedAtSeconds === undefined && args.maybeToken('FREQ')) {
      const frequency = clampToSafe(args.integer());
      if (frequency < 0 || frequency > FREQUENCY_MAX) fail(INVALID_FREQ);
      accesses = { accessCount: countOfFrequency(frequency, view.encodingLimits) };
    } else fail(SYNTAX_ERROR);
  }
  return { replaces, isAbsolute, accesses };
}

/** 0 = never. The key's partition has its own time. */
function readExpiry(
  view: View,
  keyRef: KeyRef,
  { argument, isAbsolute }: { readonly argument: Buffer; readonly isAbsolute: boolean },
): number {
  const ttl = parseInt64(argument) ?? fail(NOT_AN_INTEGER);
  if (ttl < 0) fail(INVALID_TTL);
  if (ttl === 0) return 0;
  if (isAbsolute) return fromWall(view, clampToSafe(ttl), keyRef);
  return absoluteMs(view, ttl, 'PX') ?? Number.MAX_SAFE_INTEGER;
}

interface Restored {
  readonly dump: Buffer;
  readonly expiresAtMs: number;
  readonly accesses: RestoreOptions['accesses'];
}

function* restoreSteps(view: View, keyRef: KeyRef, { dump, expiresAtMs, accesses }: Restored): InSteps<Reply> {
  const problem = yield* footerProblemOf(dump);
  if (problem === 'newer')
    fail(newerDump(versionOf(dump), 'copy the value with the commands of its type, such as HGETALL and HSET'));
  if (problem === 'damaged') fail(BAD_DUMP);
  const { namespace, key: name } = keyRef;
  try {
    const dumped = yield* readDump(dump);
    if (dumped.type === 'string') view.put(namespace, name, stringFromBytes(dumped.bytes), expiresAtMs);
    else {
      const endReplacement = beginReplacement(view, keyRef);
      view.remove(namespace, name);
      yield* fill(view, keyRef, dumped);
      const object = expiresAtMs === 0 ? undefined : view.peek(namespace, name);
      if (object !== undefined) view.put(namespace, name, object.value, expiresAtMs);
      endReplacement();
    }
  } catch (error) {
    // The elements restored so far are undone, as after any error.
    if (isMalformed(error)) fail(BAD_DUMPED_VALUE);
    throw error;
  }
  if (accesses !== null) view.touch(namespace, name, accesses);
  view.notify('restore', namespace, name);
  return OK;
}

function fill<Type extends CollectionType>(view: View, keyRef: KeyRef, dumped: Dumped<Type>): InSteps<void> {
  return REDIS_FORMS[dumped.type].restore(view, keyRef, dumped);
}

export const restoreCommands = [restore];
