/**
 * Keeps the writes of the members of a batch apart, so that each gets a revision of its own although they share a
 * commit. A key that several members change is written several times.
 */
import type { WriteSet, Written } from '../../partition/evaluate/overlay/write-set.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { ElementChanges, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import { writeOf } from '../evaluation/write-encoding.ts';
import { hasTokens } from '../../values/lock-marks.ts';

/** A key after the last member that has changed it. The state and the elements of a collection change in place. */
interface Taken {
  readonly written: Written;
  readonly state: string | null;
  readonly elements: ElementChanges | null;
}

export class MemberWrites {
  /** True if no further member may be evaluated. */
  isClosed = false;
  readonly #writes: WriteSet;
  readonly #taken = new KeyMap<Taken>();
  readonly #byMember: (readonly KeyWrite[])[] = [];

  constructor(writes: WriteSet) {
    this.#writes = writes;
  }

  /** Takes what has changed since the last call as the writes of one member. */
  take(): void {
    const own: KeyWrite[] = [];
    for (const { namespace, key, written } of this.#writes.keys()) {
      const before = this.#taken.get(namespace, key);
      const value = written.object?.value;
      const state = value instanceof LargeCollection ? value.state : null;
      const elements = written.elements && changedSince(before?.elements ?? null, written.elements);
      if (before?.state === state && isSame(before.written, written, elements)) continue;
      this.#taken.set(namespace, key, { written, state, elements: written.elements && new Map(written.elements) });
      own.push(writeOf({ namespace, key }, { ...written, elements }));
      // A later member would change a new large collection in place, and would inherit NOHISTORY.
      const isLarge = state !== null || (value instanceof PackedCollection && !value.isSmall);
      if (written.forgetsPast || (isLarge && elements === null)) this.isClosed = true;
    }
    if (own.length > 0) this.#byMember.push(own);
  }

  /** The last member gets the commit timestamp, and each earlier one `stride` less. */
  all(stride: number): readonly KeyWrite[] {
    return this.#byMember.flatMap((writes, i, { length }) =>
      writes.map((write) => ({ ...write, earlierBy: (length - 1 - i) * stride })),
    );
  }
}

/** The answer to a remote call repeats the earlier changes of a stored collection, in a new object. */
function isSame(before: Written, now: Written, changed: ElementChanges | null): boolean {
  if (changed === null) return before === now;
  const [one, other] = [before.object, now.object];
  const hasSameTokens = one?.lockMark === other?.lockMark || !(hasTokens(one?.lockMark) || hasTokens(other?.lockMark));
  return changed.size === 0 && one?.expiresAtMs === other?.expiresAtMs && hasSameTokens;
}

function changedSince(before: ElementChanges | null, now: ElementChanges): NonNullable<Written['elements']> {
  return new Map([...now].filter(([name, payload]) => before?.has(name) !== true || before.get(name) !== payload));
}
