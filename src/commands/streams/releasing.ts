/** XNACK (Redis 8.8): a consumer gives pending entries back, so that others can claim them at once. */
import { fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { addInt64, type Int64, INT64_MAX } from '../../values/integer.ts';
import { ID_MIN, type StreamId } from '../../values/streams/stream-id.ts';
import { readKeyRef } from '../collections/elements.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, oneOf, optional, text, token } from '../framework/grammar.ts';
import { UPDATES } from '../framework/key-uses.ts';
import { takeEach } from '../framework/steps.ts';
import { skipPlaced } from './delivery-order.ts';
import {
  noGroup,
  IDS_EXPECTED,
  NEGATIVE_RETRY_COUNT,
  RELEASE_MODE,
  RELEASED_ID_COUNT,
  RELEASED_IDS_MISSING,
  unknownReleaseOption,
} from './errors.ts';
import { findMembership } from './consumer-group.ts';
import { exactId, idsGrammar, readCountedIds } from './ids.ts';

type Recount = (deliveries: Int64) => Int64;

/** How each mode changes the number of deliveries. */
const MODES: readonly (readonly [mode: string, recount: Recount])[] = [
  ['SILENT', (deliveries) => (deliveries > 0 ? (addInt64(deliveries, -1) ?? 0) : 0)],
  ['FAIL', (deliveries) => deliveries],
  ['FATAL', () => INT64_MAX],
];

const xnack = defineCommand({
  name: 'XNACK',
  group: 'stream',
  since: '8.8.0',
  summary: 'Releases pending entries without acknowledging them, so that any consumer can claim them at once.',
  complexity: 'O(N) for N ids.',
  flags: ['write', 'fast'],
  keyUses: [UPDATES],
  args: [
    key(),
    text('group'),
    oneOf('mode', ...MODES.map(([mode]) => token(mode))),
    idsGrammar,
    optional(after('RETRYCOUNT', integer('count'))),
    optional(token('FORCE')),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const name = args.text();
    const { stream, group } = findMembership(view, keyRef, name) ?? fail(noGroup(keyRef.key, name));
    const { ids, recount, isForced } = readRelease(args);
    let count = 0;
    const release = (i: number): void => {
      const id = ids[i] ?? ID_MIN;
      const pending = group.pending(id);
      if (pending === undefined && (!isForced || stream.entry(id) === undefined)) return;
      group.release(id, recount(pending?.count ?? 0));
      count++;
    };
    return takeEach(view, ids.length, release, () => {
      skipPlaced(group, count);
      return count;
    });
  },
});

interface Release {
  readonly ids: readonly StreamId[];
  readonly recount: Recount;
  /** Entries that are not pending become so. */
  readonly isForced: boolean;
}

function readRelease(args: Args): Release {
  let [, recount] = MODES.find(([mode]) => args.maybeToken(mode)) ?? fail(RELEASE_MODE);
  let ids: readonly string[] | null = null;
  let isForced = false;
  while (args.remaining > 0) {
    const hasValue = args.remaining > 1;
    if (hasValue && args.maybeToken('IDS')) ids = readCountedIds(args, RELEASED_ID_COUNT, RELEASED_IDS_MISSING);
    else if (args.maybeToken('FORCE')) isForced = true;
    else if (hasValue && args.maybeToken('RETRYCOUNT')) {
      const given = args.integer();
      if (given < 0) fail(NEGATIVE_RETRY_COUNT);
      recount = () => given;
    } else fail(unknownReleaseOption(args.text()));
  }
  return { ids: (ids ?? fail(IDS_EXPECTED)).map((written) => exactId(written)), recount, isForced };
}

export const releasingCommands = [xnack];
