/**
 * Turns host names into addresses for connections and listeners. Each use looks the name up again, so a changed address
 * is noticed. While the name server is slow or fails, the last known addresses are used. They may be outdated, but the
 * handshake between nodes checks who answers.
 */
import type { LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { KahunaError, messageOf } from '../base/errors.ts';
import type { Timers } from '../base/platform.ts';
import { within } from '../base/time/timeouts.ts';

/** Time to wait for a look-up, in ms, with and without known addresses. The look-up goes on, for the next use. */
export const KNOWN_WAIT_MS = 250;
export const UNKNOWN_WAIT_MS = 10_000;
/** Far more than a cluster has members. */
const NAMES_MAX = 1024;

export type Addresses = readonly [LookupAddress, ...LookupAddress[]];
type LookUp = (host: string) => Promise<readonly LookupAddress[]>;

export class NameResolver {
  readonly #lookUp: LookUp;
  readonly #timers: Pick<Timers, 'after'>;
  /** Oldest first. */
  readonly #known = new Map<string, Addresses>();
  /** One look-up for each name at a time. It resolves with the reason for its failure, or with null. */
  readonly #running = new Map<string, Promise<string | null>>();

  constructor(lookUp: LookUp, timers: Pick<Timers, 'after'>) {
    this.#lookUp = lookUp;
    this.#timers = timers;
  }

  /** Rejects with KahunaError 'NAME' if no address is known. */
  async resolve(host: string): Promise<Addresses> {
    const family = isIP(host);
    if (family !== 0) return [{ address: host, family }];
    const waitMs = this.#known.has(host) ? KNOWN_WAIT_MS : UNKNOWN_WAIT_MS;
    const late = `the name server has not answered within ${waitMs} ms`;
    const failure = await within(this.#timers, waitMs, this.#refresh(host), late);
    const addresses = this.#known.get(host);
    if (addresses !== undefined) return addresses;
    throw new KahunaError('NAME', `the name ${host} does not resolve: ${failure ?? 'it has no address'}`);
  }

  #refresh(host: string): Promise<string | null> {
    let running = this.#running.get(host);
    if (running === undefined) {
      running = this.#lookUp(host)
        .then((addresses) => {
          this.#remember(host, addresses);
          return null;
        }, messageOf)
        .finally(() => this.#running.delete(host));
      this.#running.set(host, running);
    }
    return running;
  }

  #remember(host: string, [first, ...others]: readonly LookupAddress[]): void {
    if (first === undefined) return;
    this.#known.delete(host);
    this.#known.set(host, [first, ...others]);
    for (const oldest of this.#known.keys()) {
      if (this.#known.size <= NAMES_MAX) break;
      this.#known.delete(oldest);
    }
  }
}

export function isNameError(error: unknown): error is KahunaError<'NAME'> {
  return error instanceof KahunaError && error.code === 'NAME';
}
