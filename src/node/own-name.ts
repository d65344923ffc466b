/**
 * Finds the addresses on which a node with a host name accepts other nodes. They may resolve the name differently than
 * the node itself does:
 *
 * - At boot, or in a new container, the name is often published some seconds after the process has started, or still
 *   has the address of its predecessor. The node waits until the name leads to this machine.
 * - The name may have several addresses, of which the others know only one, as in a dual-stack pod. The node listens on
 *   all that this machine has.
 * - The machine's hosts file may map its name to a loopback address, which tells nothing about the address that the
 *   others use. The node then listens on all addresses, unless the cluster may be meant for this machine alone.
 *   The names of the other members decide that, so the node waits until one of them resolves.
 */
import { isIP } from 'node:net';
import { codeOf, KahunaError, messageOf } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { sleep } from '../base/pause.ts';
import type { Platform } from '../base/platform.ts';
import { isLoopback, WILDCARDS } from '../server/addresses.ts';
import { isNameError } from './name-resolver.ts';

export const OWN_NAME_WAIT_MS = 60_000;
const AGAIN_MS = 500;
/** Debian and Ubuntu map the name of the machine to this address. */
const DEBIAN_PLACEHOLDER = '127.0.1.1';
/** The address is another machine's, its family is disabled, or it is link-local and lacks its interface. */
const UNUSABLE_CODES: ReadonlySet<unknown> = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EINVAL']);

export interface OwnName {
  /** The name or the address that the settings tell the node to listen on. */
  readonly host: string;
  /** The other nodes connect to this host too, and not to a proxy in front of it. */
  readonly isAnnounced: boolean;
  /** The hosts of the other members. */
  readonly otherHosts: readonly string[];
  readonly hasSecret: boolean;
}

interface Components extends Pick<Platform, 'clock' | 'timers' | 'network'> {
  /** Rejects with KahunaError 'NAME'. */
  readonly addressesOf: (host: string) => Promise<readonly string[]>;
  readonly log: Logger;
}

/** The addresses that this machine has. If there are none, `obstacle` is the reason. */
interface Usable {
  readonly addresses: readonly string[];
  readonly obstacle: string;
}

/** What the names of the other members tell about their machines. */
interface Others {
  readonly isAnyElsewhere: boolean;
  readonly unresolved: readonly string[];
}

/** Rejects with KahunaError 'LISTEN' if the name does not lead to this machine in time. */
export async function findOwnAddresses(name: OwnName, components: Components): Promise<readonly string[]> {
  const { host, isAnnounced, otherHosts, hasSecret } = name;
  if (isIP(host) !== 0) return [host];
  const addresses = await waitForAddresses(host, components);
  if (!isAnnounced || isLoopback(host) || !addresses.every(isLoopback)) return addresses;

  const { log } = components;
  const isPlaceholder = addresses.includes(DEBIAN_PLACEHOLDER);
  // Members on other machines may also join or be published later. Only a secret makes it safe to expect them.
  const others = isPlaceholder && hasSecret ? null : await waitForOthers(otherHosts, components);
  if (others === null || others.isAnyElsewhere) {
    log.info('the name of this node is a loopback address here; other nodes are accepted on all addresses', { host });
    return (await usableAmong(WILDCARDS, components)).addresses;
  }
  const { unresolved } = others;
  if (unresolved.length > 0) {
    const setting = isPlaceholder ? 'cluster-secret' : 'cluster-host';
    const advice = `if an unresolved member is on another machine, restart this node once that name resolves, or set ${setting}`;
    log.warn(`the name of this node is a loopback address here, so only this machine can connect; ${advice}`, {
      host,
      unresolved,
    });
  } else if (isPlaceholder)
    log.warn('the name of this node is a loopback address here; set cluster-secret to accept other machines', { host });
  return addresses;
}

async function waitForAddresses(host: string, components: Components): Promise<readonly string[]> {
  const { clock, log } = components;
  const deadlineMs = clock.monotonicMs() + OWN_NAME_WAIT_MS;
  const seconds = OWN_NAME_WAIT_MS / 1_000;
  let found = await usableOf(host, components);
  if (found.addresses.length > 0) return found.addresses;
  const reason = found.obstacle;
  log.warn(`the name of this node does not lead to this machine yet; waiting up to ${seconds} s`, { host, reason });
  while (found.addresses.length === 0) {
    if (clock.monotonicMs() >= deadlineMs) {
      const what = `cannot accept other nodes on ${host} (initial-cluster, cluster-host)`;
      throw new KahunaError('LISTEN', `${what} after ${seconds} s: ${found.obstacle}`);
    }
    await sleep(components, AGAIN_MS);
    found = await usableOf(host, components);
  }
  log.info('the name of this node leads to this machine now', { host });
  return found.addresses;
}

async function usableOf(host: string, components: Components): Promise<Usable> {
  try {
    return await usableAmong(await components.addressesOf(host), components);
  } catch (error) {
    if (!isNameError(error)) throw error;
    return { addresses: [], obstacle: error.message };
  }
}

async function usableAmong(candidates: readonly string[], { network }: Components): Promise<Usable> {
  const addresses = new Set(candidates);
  let obstacle = '';
  for (const host of addresses) {
    try {
      const probe = await network.listen({ host, port: 0 }, (connection) => connection.destroy());
      await probe.close();
    } catch (error) {
      // Waiting does not fix a failure of another kind, so the address stays, and the real listener reports it.
      if (UNUSABLE_CODES.has(codeOf(error))) addresses.delete(host);
      obstacle = messageOf(error);
    }
  }
  return { addresses: [...addresses], obstacle };
}

/** A node that resolves no other name can connect to no member, so the wait delays little. It ends without an error. */
async function waitForOthers(hosts: readonly string[], components: Components): Promise<Others> {
  const { clock, log } = components;
  const deadlineMs = clock.monotonicMs() + OWN_NAME_WAIT_MS;
  const isUnknown = ({ unresolved }: Others): boolean => hosts.length > 0 && unresolved.length === hosts.length;
  let others = await locate(hosts, components);
  if (isUnknown(others)) {
    const wait = `waiting up to ${OWN_NAME_WAIT_MS / 1_000} s for the name of another member`;
    log.warn(`the name of this node is a loopback address here; ${wait}`, { unresolved: hosts });
  }
  while (isUnknown(others) && clock.monotonicMs() < deadlineMs) {
    await sleep(components, AGAIN_MS);
    others = await locate(hosts, components);
  }
  return others;
}

async function locate(hosts: readonly string[], { addressesOf }: Components): Promise<Others> {
  const results = await Promise.allSettled(hosts.map(addressesOf));
  return {
    isAnyElsewhere: results.some((result) => result.status === 'fulfilled' && !result.value.some(isLoopback)),
    unresolved: hosts.filter((_, i) => results[i]?.status === 'rejected'),
  };
}
