/**
 * Stores by how much partition time lags behind the wall clock of a single node.
 *
 * Problem: after a restart, a single node has only its wall clock to continue from (partition-time.ts). If that
 * was set forward since the last start, as NTP does after a boot with a wrong clock, every lease and every time to live
 * would be shorter by the step.
 *
 * Idea: the file `time-lag` contains the lag in ms, and the next start subtracts it from the wall clock. It changes in
 * the same steps as the times that clients see (wall-time.ts), so that EXPIRETIME is the same after a restart.
 *
 * Members of a cluster store no lag, and discard an earlier one, because they tell each other the time. A restart of
 * all nodes brings partitions with very different times together again.
 */
import type { Logger } from '../../base/log.ts';
import type { Disk } from '../../base/platform.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { steady } from '../../partition/wall-time.ts';
import type { LiveTopology } from '../topology.ts';

const FILE = 'time-lag';

export interface TimeLagHost {
  readonly disk: Pick<Disk, 'list' | 'readFile' | 'writeFileAtomically'>;
  readonly log: Logger;
  readonly dataDirectory: string;
  readonly topology: Pick<LiveTopology, 'others'>;
  readonly replicas: { values(): Iterable<{ readonly time: Pick<Replica['time'], 'lagMs'> }> };
}

export class TimeLag {
  readonly #host: TimeLagHost;
  /** The content of the file, or its next content. */
  #ms = 0;
  #writing: Promise<void> = Promise.resolve();

  constructor(host: TimeLagHost) {
    this.#host = host;
  }

  /** At start, before any replica is opened. */
  async load(): Promise<void> {
    const { disk, dataDirectory, topology } = this.#host;
    if (!(await disk.list(dataDirectory)).includes(FILE)) return;
    const ms = Number((await disk.readFile(`${dataDirectory}/${FILE}`)).toString('latin1'));
    if (!Number.isSafeInteger(ms) || ms <= 0) return;
    if (topology.others.length === 0) this.#ms = ms;
    // The lag is outdated from now on, and would lengthen leases if the node became single again.
    else this.#keep(0);
  }

  get ms(): number {
    return this.#ms;
  }

  update(): void {
    if (this.#host.topology.others.length > 0) return;
    const lagMs = Math.max(0, ...Array.from(this.#host.replicas.values(), ({ time }) => time.lagMs));
    const ms = steady(lagMs, this.#ms);
    if (ms !== this.#ms) this.#keep(ms);
  }

  #keep(ms: number): void {
    const { disk, log, dataDirectory } = this.#host;
    this.#ms = ms;
    this.#writing = this.#writing
      .then(() => disk.writeFileAtomically(`${dataDirectory}/${FILE}`, Buffer.from(`${ms}\n`)))
      .catch((error: unknown) => {
        log.warn('the lag of partition time was not stored: a restart may change the length of leases', {
          ms,
          error: String(error),
        });
      });
  }

  /** Resolves when nothing is being written any more. */
  close(): Promise<void> {
    return this.#writing;
  }
}
