/**
 * Checks the past of some keys, as clients saw it at timestamps that they named. The commit time of an acknowledged
 * write is known from its answer, or from a later look at its value. So the state at each timestamp is known, except
 * for writes that no client has heard of.
 *
 * Rules: a look at a timestamp shows the last write of each key at or before it, whatever happens later; the same
 * timestamp always looks the same; a write that was acknowledged before the server named a timestamp lies at or before
 * it, and a write that began afterwards lies after it; the commit timestamps of a key follow real time; the past is not
 * refused while it is held, or younger than the retention.
 */
import { afterWhatEnded, type OutcomeKind, type Span, when } from './history.ts';

/** Its values are unique: no other write has the same ones. */
export interface PastWrite extends Span {
  readonly outcome: OutcomeKind;
  /** Commit timestamp; null if the client was not told. */
  readonly at: number | null;
  /** By key; null deletes. */
  readonly puts: ReadonlyMap<string, string | null>;
}

/** A key as a client saw it: a value, nothing (null), or an unknown value (undefined). */
export interface Seen {
  readonly key: string;
  readonly value: string | null | undefined;
  /** Commit timestamp of the value, if the answer contained it. */
  readonly revision: number | null;
}

export interface PastLook extends Span {
  /** The timestamp; null is the present, of which only the revisions are checked here. */
  readonly at: number | null;
  readonly seen: readonly Seen[];
}

/** The kept versions of a key, newest first; a version without value is a deletion. */
export interface PastHistory extends Span {
  readonly key: string;
  readonly versions: readonly { readonly revision: number; readonly value: string | null }[];
}

/** The cluster's time, in an answer to a client. */
export interface ToldMoment extends Span {
  readonly at: number;
}

/** A look that was refused with HISTORYGONE. */
export interface RefusedLook extends Span {
  readonly at: number;
}

/** Timestamps from `at` on can be read between these two times. */
export interface KeptMoment {
  readonly at: number;
  readonly fromMs: number;
  readonly untilMs: number;
  /** The reason, for messages. */
  readonly reason: string;
}

export interface PastRecord {
  readonly writes: readonly PastWrite[];
  readonly looks: readonly PastLook[];
  readonly histories: readonly PastHistory[];
  readonly moments: readonly ToldMoment[];
  readonly refused: readonly RefusedLook[];
  readonly kept: readonly KeptMoment[];
}

interface Change {
  readonly at: number;
  readonly value: string | null;
  readonly write: PastWrite;
}

interface KeyPast {
  /** By commit timestamp. */
  readonly changes: Change[];
  /** Changes that may have been committed at an unknown time. */
  readonly maybes: { readonly value: string | null; readonly write: PastWrite }[];
}

const TOLD_MAX = 5;

export function checkPast(record: PastRecord): readonly string[] {
  const checker = new PastChecker(record);
  checker.check();
  return checker.broken.slice(0, TOLD_MAX);
}

class PastChecker {
  readonly broken: string[] = [];
  readonly #record: PastRecord;
  readonly #byValue = new Map<string, PastWrite>();
  /** Commit timestamps, as far as they are known. */
  readonly #at = new Map<PastWrite, number>();
  readonly #keys = new Map<string, KeyPast>();

  constructor(record: PastRecord) {
    this.#record = record;
    for (const write of record.writes) {
      if (write.at !== null) this.#at.set(write, write.at);
      for (const value of write.puts.values()) if (value !== null) this.#byValue.set(value, write);
    }
  }

  check(): void {
    for (const look of this.#record.looks) for (const seen of look.seen) this.#learn(look, seen);
    for (const history of this.#record.histories) {
      for (const { value, revision } of history.versions) {
        if (value !== null) this.#learn(history, { key: history.key, value, revision });
      }
    }
    this.#arrange();
    for (const look of this.#record.looks) for (const seen of look.seen) this.#checkSeen(look, seen);
    for (const history of this.#record.histories) this.#checkHistory(history);
    this.#checkRepetition();
    this.#checkMoments();
    this.#checkOrder();
    this.#checkRefusals();
  }

  /** Learns from a seen value: some write must have put it there, and it has a single revision. */
  #learn(span: Span, { key, value, revision }: Seen): void {
    if (value === null || value === undefined) return;
    const write = this.#byValue.get(value);
    if (write?.puts.get(key) !== value) {
      this.#tell(`${key} showed ${value}, which nobody wrote there (${when(span)})`);
      return;
    }
    if (write.outcome === 'failed') this.#tell(`${key} showed ${value}, whose write had failed (${when(span)})`);
    if (revision === null) return;
    const known = this.#at.get(write);
    if (known === undefined) this.#at.set(write, revision);
    else if (known !== revision) {
      this.#tell(`${key}: the revision of ${value} was ${revision} (${when(span)}), and is ${known}`);
    }
  }

  #arrange(): void {
    for (const write of this.#record.writes) {
      if (write.outcome === 'failed') continue;
      const at = this.#at.get(write);
      for (const [key, value] of write.puts) {
        const { changes, maybes } = this.#past(key);
        if (at === undefined) maybes.push({ value, write });
        else changes.push({ at, value, write });
      }
    }
    for (const [key, { changes }] of this.#keys) {
      changes.sort((a, b) => a.at - b.at);
      changes.forEach((change, i) => {
        if (change.at === changes[i + 1]?.at) this.#tell(`${key} was changed twice at ${change.at}`);
      });
    }
  }

  #past(key: string): KeyPast {
    let past = this.#keys.get(key);
    if (past === undefined) {
      past = { changes: [], maybes: [] };
      this.#keys.set(key, past);
    }
    return past;
  }

  #checkSeen(look: PastLook, { key, value }: Seen): void {
    if (look.at === null) return;
    const { changes, maybes } = this.#past(key);
    const last = changes.findLast(({ at }) => at <= (look.at ?? 0));
    const expected = last?.value ?? null;
    if (value === expected || (value === undefined && expected !== null)) return;
    const isPossible = maybes.some(
      (maybe) =>
        (value === undefined ? maybe.value !== null : maybe.value === value) && !this.#isLater(maybe.write, look),
    );
    if (isPossible) return;
    const shown = value === undefined ? 'something' : (value ?? 'nothing');
    const right = last === undefined ? 'nothing' : `${last.value ?? 'nothing'} since ${last.at}`;
    this.#tell(`${key} at ${look.at} showed ${shown} (${when(look)}), there was ${right}`);
  }

  /** True if the write began after the server had named a timestamp not before that of the look. */
  #isLater(write: PastWrite, look: PastLook): boolean {
    return this.#record.moments.some(({ at, endMs }) => at >= (look.at ?? 0) && endMs < write.startMs);
  }

  /** Deletions are not checked, because a deletion of an absent key has no version. */
  #checkHistory(history: PastHistory): void {
    const { key, versions } = history;
    const values = this.#past(key).changes.filter(({ value }) => value !== null);
    versions.forEach(({ revision }, i) => {
      const older = versions[i + 1];
      if (older === undefined) return;
      if (older.revision >= revision) {
        this.#tell(`${key}: revision ${older.revision} follows ${revision} (${when(history)})`);
      }
      const hole = values.find(({ at }) => at > older.revision && at < revision);
      if (hole !== undefined) {
        this.#tell(`${key}: ${hole.at} is missing between ${older.revision} and ${revision} (${when(history)})`);
      }
    });
    const newest = versions[0]?.revision ?? 0;
    const { changes, maybes } = this.#past(key);
    const last = changes.findLast(({ write }) => write.outcome === 'ok' && write.endMs < history.startMs);
    // A deletion whose client has no answer yet may have taken effect, and its version may be gone.
    const isGone = changes.some(
      ({ at, value, write }) => value === null && at > (last?.at ?? 0) && write.startMs < history.endMs,
    );
    const isPerhapsGone = newest === 0 && (isGone || maybes.some(({ value }) => value === null));
    if (last !== undefined && last.value !== null && last.at > newest && !isPerhapsGone) {
      this.#tell(`${key}: ${last.at} is missing, the newest is ${newest} (${when(history)})`);
    }
  }

  /** Checks that the same timestamp always looks the same. */
  #checkRepetition(): void {
    const before = new Map<string, { readonly value: string | null | undefined; readonly look: PastLook }>();
    for (const look of this.#record.looks) {
      if (look.at === null) continue;
      for (const { key, value } of look.seen) {
        const name = `${look.at} ${key}`;
        const first = before.get(name);
        if (first === undefined || first.value === undefined) before.set(name, { value, look });
        else if (value === undefined ? first.value === null : first.value !== value) {
          const was = first.value ?? 'nothing';
          const is = value ?? (value === null ? 'nothing' : 'something');
          this.#tell(`${key} at ${look.at} was ${was} (${when(first.look)}), then ${is} (${when(look)})`);
        }
      }
    }
  }

  #checkMoments(): void {
    const { moments, writes } = this.#record;
    for (const write of writes) {
      const at = this.#at.get(write);
      if (at === undefined || write.outcome === 'failed') continue;
      for (const moment of moments) {
        if (write.outcome === 'ok' && write.endMs < moment.startMs && at > moment.at) {
          this.#tell(`${moment.at} was told (${when(moment)}) after ${at} was acknowledged (${when(write)})`);
        } else if (moment.endMs < write.startMs && at <= moment.at) {
          this.#tell(`${at} was committed (${when(write)}) after ${moment.at} was told (${when(moment)})`);
        }
      }
    }
  }

  /** Checks that a write has a greater timestamp if it began after another write of the key was acknowledged. */
  #checkOrder(): void {
    for (const [key, { changes }] of this.#keys) {
      const spans = changes.map(({ at, write }) => ({ ...write, at }));
      afterWhatEnded(
        spans.map((span) => (span.outcome === 'ok' ? span : { ...span, endMs: Number.POSITIVE_INFINITY })),
        (one, other) => one.at > other.at,
        (later, best) => {
          if (later.at <= best.at)
            this.#tell(`${key}: ${later.at} (${when(later)}) came after ${best.at} (${when(best)})`);
        },
      );
    }
  }

  #checkRefusals(): void {
    const { refused, kept } = this.#record;
    for (const look of refused) {
      const keeper = kept.find(
        ({ at, fromMs, untilMs }) => at <= look.at && fromMs <= look.startMs && look.endMs <= untilMs,
      );
      if (keeper === undefined) continue;
      this.#tell(`${look.at} was gone (${when(look)}), but ${keeper.at} and later is kept: ${keeper.reason}`);
    }
  }

  #tell(text: string): void {
    this.broken.push(`past: ${text}`);
  }
}
