/**
 * Compares locks and sequences with plain SETs: commands a second of clients that wait for each answer.
 */
import { RespClient } from '../harness/client.ts';
import type { Endpoint } from '../harness/deployment.ts';
import { median } from '../harness/report.ts';
import { COMPARE_AND_DELETE } from './load.ts';
import { encoded, type LoadClient } from './load-client.ts';
import { measure, type Operation, type Sizes } from './operations.ts';

/** Commands a second, as a share of the SETs that the same clients make. */
export interface LockRates {
  /** KAHUNA.LOCK ACQUIRE and RELEASE. */
  readonly kahuna: number;
  /** SET NX PX and a script that compares and deletes, as lock libraries send them. */
  readonly library: number;
  /** KAHUNA.SEQ NEXT. */
  readonly sequence: number;
}

export const LOCK_LOADS = ['kahuna', 'library', 'sequence'] as const;

async function must(client: LoadClient, ...words: readonly string[]): Promise<boolean> {
  const error = await client.call(encoded(words));
  if (error !== null) throw new Error(error);
  return true;
}

export async function measureLocks(endpoint: Endpoint, rounds: number, sizes: Sizes): Promise<LockRates> {
  const admin = await RespClient.connect(endpoint);
  const loaded = await admin.must('SCRIPT', 'LOAD', COMPARE_AND_DELETE);
  for (let i = 0; i < sizes.clients; i++) await admin.must('KAHUNA.SEQ', 'CREATE', `sequence:${i}`);
  admin.close();
  if (loaded.type !== 'bulk') throw new Error('SCRIPT LOAD did not answer with a digest');
  const sha = loaded.bytes.toString();
  const loads: Readonly<Record<'set' | keyof LockRates, Operation>> = {
    set: (client, i) => must(client, 'SET', `own:${i}`, 'value').then(() => must(client, 'SET', `own:${i}`, 'other')),
    kahuna: (client, i) =>
      must(client, 'KAHUNA.LOCK', 'ACQUIRE', `lock:${i}`, 'owner', 'PX', '30000').then(() =>
        must(client, 'KAHUNA.LOCK', 'RELEASE', `lock:${i}`, 'owner'),
      ),
    library: (client, i) =>
      must(client, 'SET', `library:${i}`, 'owner', 'NX', 'PX', '30000').then(() =>
        must(client, 'EVALSHA', sha, '1', `library:${i}`, 'owner'),
      ),
    sequence: (client, i) =>
      must(client, 'KAHUNA.SEQ', 'NEXT', `sequence:${i}`).then(() =>
        must(client, 'KAHUNA.SEQ', 'NEXT', `sequence:${i}`),
      ),
  };
  const ratios = { kahuna: [] as number[], library: [] as number[], sequence: [] as number[] };
  // Round 0 does not count: code is compiled meanwhile.
  for (let round = 0; round <= rounds; round++) {
    const rateOf = async (load: Operation): Promise<number> => (await measure([endpoint], load, sizes)).perSecond;
    const set = await rateOf(loads.set);
    for (const name of LOCK_LOADS) {
      const rate = await rateOf(loads[name]);
      if (round > 0) ratios[name].push(rate / set);
    }
  }
  return { kahuna: median(ratios.kahuna), library: median(ratios.library), sequence: median(ratios.sequence) };
}
