/** Loads the keys and changes of one primary of a Redis Cluster, alongside those of the other primaries. */
import { messageOf } from '../base/errors.ts';
import type { LoggedCommand } from './change-reader.ts';
import type { Membership } from './cluster-map.ts';
import type { Connection } from './connection.ts';
import { type ImportJob, Loader, type SharedState } from './loader.ts';
import type { SnapshotRecord } from './snapshot-reader.ts';
import { printable, wordOf } from './words.ts';

export class ClusterLoader extends Loader {
  readonly #kahuna: Connection;
  readonly #membership: Membership;

  constructor(job: ImportJob, shared: SharedState, membership: Membership) {
    super(job, { ...shared, expectsChanges: true });
    this.#kahuna = job.kahuna;
    this.#membership = membership;
  }

  override load(record: SnapshotRecord): Promise<void> {
    mustBeServed(record, this.#membership);
    return super.load(record);
  }

  override async replay(commands: readonly LoggedCommand[]): Promise<void> {
    for (const command of commands) {
      if (command.name === 'FUNCTION') await this.#changeLibraries(command.args);
      else if (command.name === 'FLUSHALL') await this.deleteKeys(() => true);
      else if (command.name === 'FLUSHDB') await this.deleteKeys((_, database) => database === this.database);
      else await super.replay([command]);
    }
  }

  /** A flush empties only the primary that gets it. */
  protected override deleteKeys(isChosen: (key: Buffer, database: number) => boolean): Promise<void> {
    return super.deleteKeys((key, database) => this.#membership.serves(key) && isChosen(key, database));
  }

  /**
   * Each primary has libraries of its own, and operators change them on all, so Kahuna gets each change several times.
   * If the primaries end with different code, the comparison reports it.
   */
  async #changeLibraries(args: readonly Buffer[]): Promise<void> {
    this.changeCount++;
    await this.flush();
    const words = args.map(wordOf);
    let repeatable: readonly (Buffer | string)[] = args;
    if (words[0] === 'LOAD') repeatable = ['LOAD', 'REPLACE', ...args.slice(-1)];
    if (words[0] === 'RESTORE' && words[2] !== 'FLUSH') repeatable = [...args.slice(0, 2), 'REPLACE'];
    try {
      await this.#kahuna.call('FUNCTION', ...repeatable);
    } catch (error) {
      if (words[0] !== 'DELETE' || !messageOf(error).includes('Library not found')) throw error;
    }
  }
}

/** An interrupted resharding leaves keys behind that no client reads, and that could replace the real ones. */
export function mustBeServed(record: SnapshotRecord, membership: Membership): void {
  if (record.kind !== 'key' || membership.serves(record.name)) return;
  throw new Error(
    `The key "${printable(record.name)}" is on a primary that does not serve its slot; ` +
      'let the resharding end, or run redis-cli --cluster fix',
  );
}
