/**
 * RESTORE (cluster.c, rdb.c rdbLoadObject, Redis 7.2): creates a key from the reply of DUMP, here or in Redis since
 * version 2.6. Bytes that no DUMP can have returned are refused and change nothing.
 */
import type { InSteps } from '../../base/in-steps.ts';
import {
  BAD_DUMP,
  BAD_DUMPED_VALUE,
  BUSY_KEY,
  INVALID_FREQ,
  INVALID_IDLETIME,
  INVALID_TTL,
  NOT_AN_INTEGER,
  SYNTAX_ERROR,
  fail,
} from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import { isMalformed } from '../../values/rdb/malformed.ts';
import { type DumpedValue, checkFooter, readDump } from '../../values/rdb/reader.ts';
import { stringFromBytes } from '../../values/string.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { type KeyRef, openElements, readKeyRef } from '../collections/elements.ts';
import { absoluteMs, fromWall } from '../framework/expiry-time.ts';
import { after, integer, key, optional, text, token } from '../framework/grammar.ts';
import { expiryOfField } from '../hashes/field-arguments.ts';
import { setExpiringField, setField } from '../hashes/hash.ts';
import { REPLACES } from '../framework/key-uses.ts';
import { openList } from '../lists/list.ts';
import { addMember } from '../sets/set.ts';
import { setScore } from '../sorted-sets/sorted-set.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { restoreStream } from './streams.ts';

/** Elements per step; the evaluation may pause between steps. */
const ELEMENTS_PER_STEP = 100;
const FREQUENCY_MAX = 255;

interface RestoreOptions {
  readonly replaces: boolean;
  readonly isAbsolute: boolean;
  readonly idleSeconds: number | null;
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
    const options = readOptions(args);
    if (!options.replaces && view.find(keyRef.namespace, keyRef.key) !== undefined) fail(BUSY_KEY);
    const expiresAtMs = readExpiry(view, keyRef, { argument: ttl, isAbsolute: options.isAbsolute });
    return takeSteps(view, restoreSteps(view, keyRef, { dump, expiresAtMs, idleSeconds: options.idleSeconds }));
  },
});

function readOptions(args: Args): RestoreOptions {
  let replaces = false;
  let isAbsolute = false;
  let idleSeconds: number | null = null;
  let hasFrequency = false;
  while (args.remaining > 0) {
    if (args.maybeToken('REPLACE')) replaces = true;
    else if (args.maybeToken('ABSTTL')) isAbsolute = true;
    else if (args.remaining >= 2 && !hasFrequency && args.maybeToken('IDLETIME')) {
      idleSeconds = clampToSafe(args.integer());
      if (idleSeconds < 0) fail(INVALID_IDLETIME);
    } else if (args.remaining >= 2 && idleSeconds === null && args.maybeToken('FREQ')) {
      const frequency = args.integer();
      if (frequency < 0 || frequency > FREQUENCY_MAX) fail(INVALID_FREQ);
      hasFrequency = true;
    } else fail(SYNTAX_ERROR);
  }
  return { replaces, isAbsolute, idleSeconds };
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
  return absoluteMs(ttl, { inSeconds: false, fromMs: view.nowMs }) ?? Number.MAX_SAFE_INTEGER;
}

interface Restored {
  readonly dump: Buffer;
  readonly expiresAtMs: number;
  readonly idleSeconds: number | null;
}

function* restoreSteps(view: View, keyRef: KeyRef, { dump, expiresAtMs, idleSeconds }: Restored): InSteps<Reply> {
  if (!(yield* checkFooter(dump))) fail(BAD_DUMP);
  const { namespace, key: name } = keyRef;
  try {
    const dumped = yield* readDump(dump);
    if (dumped.type === 'string') view.put(namespace, name, stringFromBytes(dumped.bytes), expiresAtMs);
    else {
      view.remove(namespace, name);
      yield* fill(view, keyRef, dumped);
      const object = expiresAtMs === 0 ? undefined : view.peek(namespace, name);
      if (object !== undefined) view.put(namespace, name, object.value, expiresAtMs);
    }
  } catch (error) {
    // The elements restored so far are undone, as after any error.
    if (isMalformed(error)) fail(BAD_DUMPED_VALUE);
    throw error;
  }
  if (idleSeconds !== null) view.touch(namespace, name, idleSeconds);
  view.notify('restore', namespace, name);
  return OK;
}

type DumpedCollection = Exclude<DumpedValue, { readonly type: 'string' }>;
type Filling = InSteps<void>;

function fill(view: View, keyRef: KeyRef, dumped: DumpedCollection): Filling {
  switch (dumped.type) {
    case 'hash': {
      const hash = openElements(view, keyRef, 'hash');
      return addEach(dumped.fields, ([field, value, expiresAtMs = 0]) => {
        if (expiresAtMs === 0) return setField(hash, field, value);
        const fieldExpiresAtMs = expiryOfField(view, keyRef, { ms: expiresAtMs, isRelative: false });
        return fieldExpiresAtMs === null || setExpiringField(hash, field, { value, fieldExpiresAtMs });
      });
    }
    case 'set': {
      const set = openElements(view, keyRef, 'set');
      return addEach(dumped.members, (member) => addMember(set, member));
    }
    case 'zset': {
      const zset = openElements(view, keyRef, 'zset');
      return addEach(dumped.members, ([member, score]) => setScore(zset, member, score));
    }
    case 'list': {
      const list = openList(view, keyRef);
      return addEach(dumped.elements, (element) => {
        list.push('RIGHT', element);
        return true;
      });
    }
    case 'stream':
      return restoreStream(view, keyRef, dumped.stream);
  }
}

/** `add` returns true if the element is new: no valid dump has one twice. */
function* addEach<T>(elements: Iterable<T>, add: (element: T) => boolean): Filling {
  let count = 0;
  for (const element of elements) {
    if (!add(element)) fail(BAD_DUMPED_VALUE);
    if (++count % ELEMENTS_PER_STEP === 0) yield;
  }
}

export const restoreCommands = [restore];
