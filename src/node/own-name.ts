/**
 * A node that listens on a host name waits until that name leads to this machine. At boot, or in a new container, the
 * name is often published some seconds after the process has started, or still has the address of its predecessor.
 */
import { isIP } from 'node:net';
import { KahunaError, messageOf } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { Platform } from '../base/platform.ts';
import { isNameError } from './name-resolver.ts';

export const OWN_NAME_WAIT_MS = 60_000;
const AGAIN_MS = 500;

type Components = Pick<Platform, 'clock' | 'timers' | 'network'>;

/** Rejects with KahunaError 'LISTEN' when the time is over. */
export async function waitForOwnName(host: string, platform: Components, log: Logger): Promise<void> {
  if (isIP(host) !== 0) return;
  const { clock, timers } = platform;
  const deadlineMs = clock.monotonicMs() + OWN_NAME_WAIT_MS;
  const seconds = OWN_NAME_WAIT_MS / 1_000;
  let reason = await obstacleTo(host, platform);
  if (reason === null) return;
  log.warn(`the name of this node does not lead to this machine yet; waiting up to ${seconds} s`, { host, reason });
  while (reason !== null) {
    if (clock.monotonicMs() >= deadlineMs) {
      const what = `cannot accept other nodes on ${host} (initial-cluster, cluster-host)`;
      throw new KahunaError('LISTEN', `${what} after ${seconds} s: ${reason}`);
    }
    await new Promise<void>((resolve) => timers.after(AGAIN_MS, resolve));
    reason = await obstacleTo(host, platform);
  }
  log.info('the name of this node leads to this machine now', { host });
}

/** Null also for a failure that waiting does not fix: the real listener reports it. */
async function obstacleTo(host: string, { network }: Components): Promise<string | null> {
  try {
    const probe = await network.listen({ host, port: 0 }, (connection) => connection.destroy());
    await probe.close();
    return null;
  } catch (error) {
    const isElsewhere = error instanceof Error && 'code' in error && error.code === 'EADDRNOTAVAIL';
    return isElsewhere || isNameError(error) ? messageOf(error) : null;
  }
}
