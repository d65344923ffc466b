/**
 * Divides the memory of a machine or container among the budgets of a node. A share only ever lowers a budget: on a
 * large machine, the defaults of the settings and the limits of each partition are reached first.
 *
 * test/bin/small-machine.nightly.test.ts checks the shares with real processes.
 */
import { SETTINGS, type SettingValues } from './settings.ts';
import { MB } from './units.ts';

/** For the runtime, its garbage, and freed memory that the allocator keeps. The rest is *spare*. */
const RUNTIME_BYTES = 320 * MB;
/** With less, the entries between two checkpoints could fill the share of the log. */
const SPARE_BYTES_MIN = 192 * MB;
/** Spare memory beyond this is more than the other budgets usually take, and leaves room for very large values. */
const AMPLE_BYTES = 704 * MB;

export interface MemoryShares {
  /** Input, pending commands and unread replies of all clients. A leader also holds the commands of other nodes. */
  readonly clientBytes: number;
  /** One request. A node holds several copies of it while it is replicated and stored. */
  readonly requestBytes: number;
  /** Entries that all partitions together keep for returning followers. */
  readonly keptLogBytes: number;
  /** All further entries, including those that only a restart would read into memory. */
  readonly recentLogBytes: number;
  /** Those of them that LevelDB does not hold yet. */
  readonly unappliedBytes: number;
  readonly defaults: Pick<SettingValues, 'maxmemory' | 'data-cache-size' | 'data-write-buffer-size'>;
}

/** `totalBytes`: 0 if the memory is unknown, which lowers nothing. */
export function memorySharesOf(totalBytes: number): MemoryShares {
  const spareBytes = totalBytes === 0 ? Infinity : Math.max(SPARE_BYTES_MIN, totalBytes - RUNTIME_BYTES);
  const oneIn = (parts: number): number => Math.floor(spareBytes / parts / MB) * MB;
  const extraBytes = Math.floor(Math.max(0, spareBytes - AMPLE_BYTES) / 4 / MB) * MB;
  return {
    clientBytes: oneIn(5) + extraBytes,
    requestBytes: oneIn(12) + extraBytes,
    keptLogBytes: oneIn(16),
    recentLogBytes: oneIn(2.5),
    unappliedBytes: oneIn(12),
    defaults: {
      maxmemory: Math.min(SETTINGS.maxmemory.default, oneIn(4)),
      'data-cache-size': Math.min(SETTINGS['data-cache-size'].default, oneIn(32)),
      'data-write-buffer-size': Math.min(SETTINGS['data-write-buffer-size'].default, oneIn(32)),
    },
  };
}
