/** `kahuna/client` of a release beside that of this build: together they exceed no limit of the same name. */
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Redis } from 'ioredis';
import { Kahuna } from '../../../src/client/index.ts';
import { startKahuna, PATIENT_SETTINGS } from '../../harness/kahuna.ts';

const LIMIT = 5;
const HOUR_MS = 3_600_000;

/** `released` is the entry file of the release's server. */
export async function mixClients(released: string): Promise<void> {
  const entry = pathToFileURL(join(dirname(released), '../client/index.js'));
  const earlier = (await import(entry.href)) as { readonly Kahuna: typeof Kahuna };
  const cluster = await startKahuna({ nodes: 1, partitions: 3, args: PATIENT_SETTINGS });
  const redis = new Redis(cluster.endpoints[0].port, '127.0.0.1', { keyPrefix: 'app:' });
  try {
    const [old, current] = [new earlier.Kahuna(redis), new Kahuna(redis)];
    await shareLimits([old, current]);
    await shareLock(old, current);
    await shareSequence(old, current);
  } finally {
    redis.disconnect();
    await cluster.stop();
  }
}

/** Each client alone asks for the whole limit. */
async function shareLimits(clients: readonly Kahuna[]): Promise<void> {
  const rivals = Array.from({ length: LIMIT }, () => clients).flat();
  const permits = await Promise.all(rivals.map((client) => client.semaphore('pool', { limit: LIMIT }).tryAcquire()));
  const held = permits.filter((permit) => permit !== null);
  await Promise.all(held.map((permit) => permit.release()));
  assert.equal(held.length, LIMIT);

  const rate = { limit: LIMIT, windowMs: HOUR_MS };
  const decisions = await Promise.all(rivals.map((client) => client.rateLimit('calls', rate).take()));
  assert.equal(decisions.filter(({ isAllowed }) => isAllowed).length, LIMIT);
}

async function shareLock(old: Kahuna, current: Kahuna): Promise<void> {
  const mustBeRefused = async (client: Kahuna, isShared: boolean): Promise<void> =>
    assert.equal(await client.tryLock('document', { isShared }), null);
  await current.withLock('document', () => mustBeRefused(old, false), { isShared: true });
  await old.withLock('document', () => Promise.all([mustBeRefused(current, true), mustBeRefused(current, false)]));

  const leadership = await old.election('scheduler').campaign('old');
  assert.deepEqual(await current.election('scheduler').leader(), { candidate: 'old', token: leadership.token });
  await leadership.release();
}

async function shareSequence(old: Kahuna, current: Kahuna): Promise<void> {
  const range = await (await old.sequence('ids', { max: 10 })).reserve(3, { id: 'first' });
  await (await current.sequence('ids', { max: 10 })).update({ increment: 5, max: null, after: 100 });
  const reopened = await old.sequence('ids', { max: 10 });
  assert.deepEqual(await reopened.reserve(3, { id: 'first' }), range);
  assert.equal(await reopened.next(), 105);
}
