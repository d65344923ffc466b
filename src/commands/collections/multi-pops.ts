/** Commands that pop from the first of several lists or sorted sets that has elements (t_list.c, t_zset.c, Redis 7.2). */
import { ErrorReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { fail, SYNTAX_ERROR, KEY_COUNT_NOT_POSITIVE } from '../../resp/errors.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Heading, CommandDefinition, DataCommand } from '../framework/spec.ts';
import { defineCommand } from '../framework/define.ts';
import { key, integer, optional, after, token, many, double, oneOf } from '../framework/grammar.ts';
import type { Args } from '../framework/args.ts';
import type { View } from '../framework/view.ts';
import { TAKES } from '../framework/key-uses.ts';
import { waitForElements } from '../framework/blocking.ts';
import { blockedMsOf, readTimeoutMs } from '../framework/waiting-time.ts';
import { readKeyRef, type KeyRef } from './elements.ts';

const COUNT_NOT_POSITIVE = new ErrorReply('ERR count should be greater than 0');

/** Pops from the first of the keys that exists; if none does, `otherwise` makes the reply. */
type PopFromFirst<How> = (view: View, keys: readonly KeyRef[], how: How, otherwise: () => Reply) => Reply;

export interface MultiPop<End> {
  /** The end from which elements are taken. */
  readonly end: End;
  readonly count: number;
}

interface PopFamily extends Pick<CommandDefinition, 'group' | 'complexity'> {
  readonly type: CollectionType;
}

/** Returns a function that defines the command `key [key …] timeout` for one end, such as BLPOP. */
export function blockingPops<End>(
  family: PopFamily & Pick<CommandDefinition, 'since' | 'flags'> & { readonly pop: PopFromFirst<End> },
): (name: string, summary: string, end: End) => DataCommand {
  return (name, summary, end) =>
    defineCommand({
      ...family,
      name,
      summary,
      keyUses: [TAKES],
      keys: { first: 1, last: -2, step: 1 },
      args: [many(key()), double('timeout')],
      waitMsOf: blockedMsOf(-1),
      aboutOne: 'one key',
      byKey: 'one key',
      run: (view, args): Reply => {
        const keys = readKeyRefs(args, args.remaining - 1);
        const timeoutMs = readTimeoutMs(args.bytes());
        return family.pop(view, keys, end, () => waitForElements(view, { keys, type: family.type, timeoutMs }));
      },
    });
}

export interface MultiPopFamily<End> extends PopFamily {
  /** The words that name the ends. */
  readonly ends: readonly End[];
  readonly pop: PopFromFirst<MultiPop<End>>;
}

/** Defines `[timeout] numkeys key [key …] end [COUNT count]`, such as LMPOP and BLMPOP. */
export function defineMultiPop<End extends string>(
  family: MultiPopFamily<End>,
  spec: Pick<Heading, 'name' | 'summary'> & { readonly blocks: boolean },
): DataCommand {
  const where = oneOf('where', ...family.ends.map((end) => token(end)));
  const grammar = [integer('numkeys'), many(key()), where, optional(after('COUNT', integer('count')))];
  return defineCommand({
    ...family,
    ...spec,
    since: '7.0.0',
    flags: spec.blocks ? ['write', 'blocking'] : ['write'],
    keyUses: [TAKES],
    args: spec.blocks ? [double('timeout'), ...grammar] : grammar,
    ...(spec.blocks && { waitMsOf: blockedMsOf(1), aboutOne: 'one key' }),
    byKey: 'one key',
    run: (view, args): Reply => {
      const timeout = spec.blocks ? args.bytes() : null;
      const keyCount = args.atLeast(1, KEY_COUNT_NOT_POSITIVE);
      if (keyCount >= args.remaining) fail(SYNTAX_ERROR);
      const keys = readKeyRefs(args, keyCount);
      const end = family.ends.find((word) => args.maybeToken(word)) ?? fail(SYNTAX_ERROR);
      const count = args.maybeToken('COUNT') ? args.atLeast(1, COUNT_NOT_POSITIVE) : 1;
      args.end();
      if (timeout === null) return family.pop(view, keys, { end, count }, () => NULL_ARRAY);
      const timeoutMs = readTimeoutMs(timeout);
      return family.pop(view, keys, { end, count }, () =>
        waitForElements(view, { keys, type: family.type, timeoutMs }),
      );
    },
  });
}

function readKeyRefs(args: Args, count: number): readonly KeyRef[] {
  const keyRefs: KeyRef[] = [];
  for (let i = 0; i < count; i++) keyRefs.push(readKeyRef(args));
  return keyRefs;
}
