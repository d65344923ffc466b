/** HyperLogLogs: counting different elements without keeping them (hyperloglog.c, Redis 7.2). */
import { fail } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { countOf, REGISTER_COUNT, SKETCH_BYTES_MAX, Sketch } from '../../values/hyperloglog/sketch.ts';
import { byteLength, stringFromBytes, toBytes } from '../../values/string.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { key, many, optional, text } from '../framework/grammar.ts';
import { EXTENDS, READS, READS_AND_EXTENDS, READS_AND_REWRITES } from '../framework/key-uses.ts';
import { asString } from '../framework/lookup.ts';
import { takeArguments } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { CORRUPT_HYPERLOGLOG, NOT_A_HYPERLOGLOG } from './errors.ts';

const pfadd = defineCommand({
  name: 'PFADD',
  group: 'hyperloglog',
  since: '2.8.9',
  summary: 'Adds elements to a HyperLogLog and returns whether it changed.',
  complexity: 'O(N) for N elements.',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [EXTENDS],
  args: [key(), optional(many(text('element')))],
  valueArguments: 'none',
  run: (view, args): Reply => {
    const name = args.key();
    const found = findSketch(view, args, name);
    const sketch = found?.sketch ?? Sketch.empty();
    let hasChanged = found === undefined;
    const take = (): void => {
      if (known(sketch.add(args.bytes()))) hasChanged = true;
    };
    return takeArguments(view, args, take, () => {
      if (!hasChanged) return 0;
      putSketch(view, args, { name, sketch, expiresAtMs: found?.expiresAtMs ?? 0 });
      return 1;
    });
  },
});

const pfcount = defineCommand({
  name: 'PFCOUNT',
  group: 'hyperloglog',
  since: '2.8.9',
  summary: 'Estimates the number of distinct elements in the union of HyperLogLogs.',
  complexity: 'O(N) for N keys.',
  flags: ['readonly'],
  mayReplicate: true,
  keyUses: [READS_AND_REWRITES],
  keyNotes: 'RW because it may change the internal representation of the key, and propagate to replicas',
  args: [many(key())],
  valueArguments: 'none',
  run: (view, args): Reply => {
    if (args.remaining === 1) {
      const found = findSketch(view, args, args.key());
      return found === undefined ? 0 : known(found.sketch.count());
    }
    const registers = new Uint8Array(REGISTER_COUNT);
    const take = (): void => {
      const found = findSketch(view, args, args.key());
      if (found !== undefined) known(found.sketch.raiseAll(registers));
    };
    return takeArguments(view, args, take, () => countOf(registers));
  },
});

const pfmerge = defineCommand({
  name: 'PFMERGE',
  group: 'hyperloglog',
  since: '2.8.9',
  summary: 'Merges HyperLogLogs into a destination key, keeping its own elements.',
  complexity: 'O(N) for N keys.',
  flags: ['write', 'denyoom'],
  keyUses: [READS_AND_EXTENDS, READS],
  keys: { first: 1, last: -1, step: 1 },
  args: [key('destkey'), optional(many(key('sourcekey')))],
  valueArguments: 'none',
  run: (view, args): Reply => {
    const name = args.key();
    const found = findSketch(view, args, name);
    const sketch = found?.sketch ?? Sketch.empty();
    const registers = new Uint8Array(REGISTER_COUNT);
    known(sketch.raiseAll(registers));
    let isDense = sketch.isDense;
    const take = (): void => {
      const source = findSketch(view, args, args.key())?.sketch;
      if (source === undefined) return;
      known(source.raiseAll(registers));
      isDense ||= source.isDense;
    };
    return takeArguments(view, args, take, () => {
      if (isDense) known(sketch.makeDense());
      known(sketch.takeAll(registers));
      putSketch(view, args, { name, sketch, expiresAtMs: found?.expiresAtMs ?? 0 });
      return OK;
    });
  },
});

interface FoundSketch {
  readonly sketch: Sketch;
  readonly expiresAtMs: number;
}

/** The HyperLogLog at a key, in memory of its own; undefined if the key is absent. */
function findSketch(view: View, args: Args, name: string): FoundSketch | undefined {
  const object = view.find(args.database, name);
  if (object === undefined) return undefined;
  const value = asString(object.value);
  if (byteLength(value) > SKETCH_BYTES_MAX) return fail(NOT_A_HYPERLOGLOG);
  return { sketch: Sketch.from(toBytes(value)) ?? fail(NOT_A_HYPERLOGLOG), expiresAtMs: object.expiresAtMs };
}

function putSketch(
  view: View,
  args: Args,
  { name, sketch, expiresAtMs }: FoundSketch & { readonly name: string },
): void {
  sketch.forgetCount();
  view.put(args.database, name, stringFromBytes(sketch.bytes), expiresAtMs);
  view.notify('pfadd', args.database, name);
}

function known<T>(answer: T | undefined): T {
  return answer ?? fail(CORRUPT_HYPERLOGLOG);
}

export const hyperloglogCommands = [pfadd, pfcount, pfmerge];
