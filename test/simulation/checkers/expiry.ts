/**
 * Checks keys that are set once, with a time to live that may be changed later: they do not expire early, and do not
 * return.
 *
 * During faults, a late expiry is not an error: time stands still for a partition without a leader. But a client must
 * never be told a remaining time longer than the one it asked for.
 */

/** A requested time to live. */
export interface Term {
  readonly startMs: number;
  /** Infinity if the outcome is unknown. */
  readonly endMs: number;
  /** Infinity: the key does not expire. */
  readonly ttlMs: number;
  /** With this time to live, the key has certainly not expired before. */
  readonly earliestEndMs: number;
}

export interface ExpiringKey {
  readonly key: string;
  /** The time to live of the SET, and those of later changes, one after the other. */
  readonly terms: readonly [Term, ...Term[]];
  /** The SET was refused. */
  readonly isFailed: boolean;
  readonly reads: readonly KeyRead[];
}

export interface KeyRead {
  readonly startMs: number;
  readonly endMs: number;
  readonly isPresent: boolean;
  /** The answer to PTTL; Infinity if the key does not expire. */
  readonly leftMs?: number;
}

/** Times are whole milliseconds, rounded where they are read. */
const ROUNDING_MS = 1;

export function checkExpiry({ key, terms, isFailed, reads }: ExpiringKey): readonly string[] {
  const present = reads.filter((read) => read.isPresent);
  if (isFailed) return present.length === 0 ? [] : [`key ${key}: its SET was refused, and yet it was read`];
  const broken: string[] = [];
  // The first time at which a client knew that the key had been set.
  const knownMs = Math.min(terms[0].endMs, ...present.map((read) => read.endMs));
  for (const gone of reads) {
    if (gone.isPresent || gone.startMs <= knownMs) continue;
    const earliestEndMs = Math.min(...termsDuring(terms, gone).map((term) => term.earliestEndMs));
    if (gone.endMs < earliestEndMs) {
      broken.push(`key ${key}: gone at ${gone.endMs.toFixed(1)} ms, before ${earliestEndMs.toFixed(1)} ms`);
    }
    const back = present.find((read) => read.startMs > gone.endMs);
    if (back !== undefined) {
      broken.push(`key ${key}: gone at ${gone.endMs.toFixed(1)} ms, and back at ${back.endMs.toFixed(1)} ms`);
    }
  }
  for (const read of present) {
    const longestMs = Math.max(...termsDuring(terms, read).map(({ ttlMs }) => ttlMs));
    if ((read.leftMs ?? 0) > longestMs + ROUNDING_MS) {
      broken.push(`key ${key}: ${read.leftMs ?? 0} ms left at ${read.endMs.toFixed(1)} ms, of ${longestMs}`);
    }
  }
  return broken;
}

/** Times to live that may have been in force: the last one that had ended before, and all that were under way. */
function termsDuring(terms: ExpiringKey['terms'], read: KeyRead): readonly Term[] {
  const last = terms.findLastIndex(({ endMs }) => endMs < read.startMs);
  return terms.filter(({ startMs, endMs }, i) => i === last || (startMs <= read.endMs && endMs >= read.startMs));
}
