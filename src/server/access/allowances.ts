/**
 * The allowance of each user that `user-limits` applies to. It outlives connections, so that a new one brings no new
 * tokens.
 */
import type { Settings } from '../../config/live.ts';
import { OTHER_USERS } from '../../config/user-limits.ts';
import { Allowance, type AllowanceHost } from './allowance.ts';
import { DEFAULT_USER, type User, type Users } from './users.ts';

export class Allowances {
  readonly #settings: Settings;
  readonly #host: AllowanceHost;
  readonly #byUser = new Map<string, Allowance>();

  constructor(settings: Settings, host: AllowanceHost) {
    this.#settings = settings;
    this.#host = host;
  }

  /** Null for a user without limits; a new one after the setting has changed. */
  of({ name }: User): Allowance | null {
    const limits = this.#settings.values['user-limits'];
    if (limits.size === 0) return null;
    const known = this.#byUser.get(name);
    if (known !== undefined) return known;
    const text = Buffer.from(name, 'latin1').toString('utf8');
    // Without a password every connection begins as `default`: a limit meant for others could lock everybody out.
    const limit = limits.get(text) ?? (name === DEFAULT_USER ? undefined : limits.get(OTHER_USERS));
    if (limit === undefined) return null;
    const allowance = new Allowance(text, limit, this.#host);
    this.#byUser.set(name, allowance);
    return allowance;
  }

  settingChanged(): void {
    this.#byUser.clear();
  }

  usersChanged(users: Users): void {
    for (const name of this.#byUser.keys()) if (users.get(name) === undefined) this.#byUser.delete(name);
  }
}
