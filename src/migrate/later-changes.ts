/**
 * Takes the changes that Redis has made since the compared snapshot, and applies none. Redis logs each expiry as a
 * deletion; that is no change if Kahuna, whose expiries are resumed, lets the same key or field expire by itself.
 */
import type { LoggedCommand } from './change-reader.ts';
import type { Connection } from './connection.ts';
import { CLOCK_SLACK_MS } from './expiries.ts';
import type { ChangeSink } from './follower.ts';

export class LaterChanges implements ChangeSink {
  hasChanges = false;
  readonly #kahuna: Connection;
  #database: number;

  /** `database` is selected in the stream. */
  constructor(kahuna: Connection, database: number) {
    this.#kahuna = kahuna;
    this.#database = database;
  }

  async replay(commands: readonly LoggedCommand[]): Promise<void> {
    for (const command of commands) {
      if (command.name === 'SELECT') this.#database = Number(String(command.args[0]));
      else this.hasChanges ||= !(await this.#isExpiry(command));
    }
  }

  flush(): Promise<void> {
    return Promise.resolve();
  }

  async #isExpiry({ name, args }: LoggedCommand): Promise<boolean> {
    const [key, ...fields] = args;
    const isOfKey = (name === 'DEL' || name === 'UNLINK') && fields.length === 0;
    if (key === undefined || (!isOfKey && name !== 'HDEL')) return false;
    const [, leftMs = []] = await this.#kahuna.pipeline<string | string[]>([
      ['SELECT', this.#database],
      isOfKey ? ['PTTL', key] : ['HPTTL', key, 'FIELDS', fields.length, ...fields],
    ]);
    // -1 means that it never expires, and -2 that it is gone.
    return [leftMs].flat().every((each) => Number(each) !== -1 && Number(each) <= CLOCK_SLACK_MS);
  }
}
