/**
 * Compares locks, semaphores, rate limits and sequences with plain SETs: commands a second of clients that wait for each answer.
 */
import { RespClient } from '../harness/client.ts';
import type { Endpoint } from '../harness/deployment.ts';
import { median } from '../harness/report.ts';
import { COMPARE_AND_DELETE } from './load.ts';
import { encoded, type Pipeline } from './load-client.ts';
import { measure, type Operation, type Sizes } from './operations.ts';

/**
 * - kahuna, shared, semaphore: ACQUIRE and RELEASE of an exclusive lock, a shared lock and a permit.
 * - library: SET NX PX and a script that compares and deletes, as lock libraries send them.
 * - sequence: KAHUNA.SEQ NEXT.
 * - sequenceIds: the same with a new id for each call, on one sequence. It is compared with INCR of one key instead.
 * - throttle: KAHUNA.THROTTLE. Every call is allowed, and so writes.
 */
export const LOCK_LOADS = ['kahuna', 'library', 'sequence', 'sequenceIds', 'shared', 'semaphore', 'throttle'] as const;
type LockLoad = (typeof LOCK_LOADS)[number];

/** This many clients use one shared lock or one semaphore, and none of them has to wait. */
const HOLDERS = 5;
/** No run uses up the burst, and the key does not expire between two calls. */
const RATE = ['1000000000', '7', '1'];

type Words = readonly string[];

/** Each client encodes its two requests once, because it shares the CPU with the server. */
function inTurn(wordsOf: (client: number) => readonly [Words, Words]): Operation {
  const requests: Pipeline[][] = [];
  return async (client, i) => {
    for (const request of (requests[i] ??= wordsOf(i).map((words) => encoded(words)))) {
      const error = await client.call(request);
      if (error !== null) throw new Error(error);
    }
    return true;
  };
}

const twice = (wordsOf: (client: number) => Words): Operation => inTurn((i) => [wordsOf(i), wordsOf(i)]);

/** For requests that all differ. The load that it is compared with must pay for their encoding too. */
function numbered(wordsOf: (number: number) => Words): Operation {
  let count = 0;
  return async (client) => {
    const error = await client.call(encoded(wordsOf(count++)));
    if (error !== null) throw new Error(error);
    return true;
  };
}

function sharing(command: string, prefix: string, ...options: Words): Operation {
  return inTurn((i) => {
    const holder = [`${prefix}:${Math.floor(i / HOLDERS)}`, `owner:${i}`];
    return [
      [command, 'ACQUIRE', ...holder, 'PX', '30000', ...options],
      [command, 'RELEASE', ...holder],
    ];
  });
}

/** Returns the commands a second of each wanted load, as a share of the SETs that the same clients make. */
export async function measureLocks(
  endpoint: Endpoint,
  wanted: readonly LockLoad[],
  rounds: number,
  sizes: Sizes,
): Promise<readonly number[]> {
  const admin = await RespClient.connect(endpoint);
  const loaded = await admin.must('SCRIPT', 'LOAD', COMPARE_AND_DELETE);
  for (let i = 0; i < sizes.clients; i++) await admin.must('KAHUNA.SEQ', 'CREATE', `sequence:${i}`);
  admin.close();
  if (loaded.type !== 'bulk') throw new Error('SCRIPT LOAD did not answer with a digest');
  const sha = loaded.bytes.toString();
  const loads: Readonly<Record<'set' | 'incr' | LockLoad, Operation>> = {
    set: inTurn((i) => [
      ['SET', `own:${i}`, 'value'],
      ['SET', `own:${i}`, 'other'],
    ]),
    kahuna: inTurn((i) => [
      ['KAHUNA.LOCK', 'ACQUIRE', `lock:${i}`, 'owner', 'PX', '30000'],
      ['KAHUNA.LOCK', 'RELEASE', `lock:${i}`, 'owner'],
    ]),
    library: inTurn((i) => [
      ['SET', `library:${i}`, 'owner', 'NX', 'PX', '30000'],
      ['EVALSHA', sha, '1', `library:${i}`, 'owner'],
    ]),
    sequence: twice((i) => ['KAHUNA.SEQ', 'NEXT', `sequence:${i}`]),
    incr: numbered(() => ['INCR', 'counter']),
    sequenceIds: numbered((n) => ['KAHUNA.SEQ', 'NEXT', 'sequence:0', 'IDEMPOTENCY', `request-${n}`]),
    shared: sharing('KAHUNA.LOCK', 'shared', 'SHARED'),
    semaphore: sharing('KAHUNA.SEMAPHORE', 'semaphore', 'LIMIT', String(HOLDERS)),
    throttle: twice((i) => ['KAHUNA.THROTTLE', `rate:${i}`, ...RATE]),
  };
  const ratios = wanted.map((): number[] => []);
  // Round 0 does not count: code is compiled meanwhile.
  for (let round = 0; round <= rounds; round++) {
    const rateOf = async (load: Operation): Promise<number> => (await measure([endpoint], load, sizes)).perSecond;
    // The speed of a machine drifts, so each load is compared with the SETs just before and after it.
    let last: { readonly base: Operation; readonly rate: number } | undefined;
    for (const [i, name] of wanted.entries()) {
      const base = name === 'sequenceIds' ? loads.incr : loads.set;
      const before = last?.base === base ? last.rate : await rateOf(base);
      const rate = await rateOf(loads[name]);
      const after = await rateOf(base);
      if (round > 0) ratios[i]?.push(rate / ((before + after) / 2));
      last = { base, rate: after };
    }
  }
  return ratios.map(median);
}
