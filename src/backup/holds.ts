/** The holds with which backups and archives retain the history of a running cluster. */
import { randomUUID } from 'node:crypto';
import { rethrowIfBug } from '../base/assert.ts';
import type { Timestamp } from '../base/ids.ts';
import type { TimerHandle } from '../base/platform.ts';
import { ask, listOf, presentTimestamp, type Source } from './source.ts';

/** If a backup is killed, the cluster keeps old versions for this long. */
const BACKUP_LEASE_MS = 180_000;
const RENEWAL_MS_MAX = 20_000;

export interface Hold {
  readonly id: number;
  readonly holder: string;
  readonly at: Timestamp;
}

/** `at` 0: the present. */
export async function acquireHold(source: Source, { holder, at }: Omit<Hold, 'id'>, leaseMs: number): Promise<Hold> {
  const [, id, , held] = listOf(await ask(source, 'KAHUNA.HOLD', 'ACQUIRE', holder, String(at), 'PX', String(leaseMs)));
  return { id: Number(id), holder, at: Number(held) };
}

/** False if the cluster does not have the hold. */
export async function renewHold(source: Source, { id }: Hold, leaseMs: number): Promise<boolean> {
  return (await ask(source, 'KAHUNA.HOLD', 'RENEW', String(id), 'PX', String(leaseMs))) === 1;
}

export async function releaseHold(source: Source, { id }: Hold): Promise<void> {
  await ask(source, 'KAHUNA.HOLD', 'RELEASE', String(id));
}

export async function listHolds(source: Source): Promise<readonly Hold[]> {
  return listOf(await ask(source, 'KAHUNA.HOLD', 'LIST'))
    .map(listOf)
    .map(([, id, , holder, , at]) => ({ id: Number(id), holder: String(holder), at: Number(at) }));
}

/** Renews the hold that `current` returns, if any, while `work` runs. */
export async function whileRenewing<T>(
  source: Source,
  { current, leaseMs }: { readonly current: () => Hold | null; readonly leaseMs: number },
  work: () => Promise<T>,
): Promise<T> {
  const renewLater = (): TimerHandle =>
    source.timers.after(Math.min(RENEWAL_MS_MAX, leaseMs / 3), () => {
      const hold = current();
      if (hold !== null) void tell(source, 'RENEW', String(hold.id), 'PX', String(leaseMs));
      renewal = renewLater();
    });
  let renewal = renewLater();
  try {
    return await work();
  } finally {
    renewal.cancel();
  }
}

/** Holds a point in time, by default the present, while `use` runs. */
export async function withHeldTimestamp<T>(
  source: Source,
  at: Timestamp | undefined,
  use: (at: Timestamp, hold: Hold) => Promise<T>,
): Promise<T> {
  const hold = await acquireHold(source, { holder: `backup ${randomUUID()}`, at: at ?? 0 }, BACKUP_LEASE_MS);
  try {
    const lease = { current: () => hold, leaseMs: BACKUP_LEASE_MS };
    return await whileRenewing(source, lease, async () => use(at ?? (await presentTimestamp(source)), hold));
  } finally {
    await abandonHold(source, hold);
  }
}

/** Rejects if the cluster lacks the hold. Its address may have moved to a restored cluster with another history. */
export async function mustStillHold(source: Source, hold: Hold): Promise<void> {
  if (await renewHold(source, hold, BACKUP_LEASE_MS)) return;
  throw new Error('the cluster no longer has the hold of this backup; was it replaced, or was the hold released?');
}

/** Tries once to release the hold. */
export function abandonHold(source: Source, { id }: Hold): Promise<unknown> {
  return tell(source, 'RELEASE', String(id));
}

/**
 * Failures need no handling: the cluster refuses pages at a timestamp that it no longer retains, and a lease expires by
 * itself.
 */
function tell(source: Source, ...args: readonly string[]): Promise<unknown> {
  return source.call('KAHUNA.HOLD', ...args).catch(rethrowIfBug);
}
