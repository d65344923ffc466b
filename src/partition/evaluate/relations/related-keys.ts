/**
 * Records which slots single requests use together, so that the balancer does not turn such requests into
 * cross-partition transactions (cluster/rebalancing/key-relations.ts). A leader notes all keys that a request
 * looks up, including those that a script computes. Coordinators note their own requests (coordinated-keys.ts).
 *
 * Hot path: `note` runs for each look-up. It computes no slot for a request that has a single key.
 *
 * Invariant: the slots of each request lie within one recorded span. The bounds on memory only make the spans wider
 * and the prefixes shorter.
 */
import { SLOT_COUNT } from '../../../base/ids.ts';
import { slotOfKey } from '../../../base/slots.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { keyIndicesIfValid } from '../../../commands/framework/key-indices.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { isFloorName } from '../../../values/locks/floors.ts';
import { LOCK_NAMESPACE, type Namespace, ONCE_NAMESPACE, TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import { hasSlot, type SlotSpan } from '../../records/slot-spans.ts';
import type { Job } from '../job.ts';
import { commonPrefix, stemOf } from './key-prefixes.ts';

/** Further stems are recorded under the empty prefix. */
const STEMS_MAX = 32;
/** The prefixes of a request are those of its first keys, and of later ones that widen its span. */
const NAMED_KEYS = { first: 4, max: 16 } as const;
/** Further keys of a request count only if they are looked up, because noting the declared ones cannot pause. */
const DECLARED_KEYS_MAX = 1_000;

/** Requests with keys that have this prefix have used several slots in this range. */
export interface RelatedSpan extends SlotSpan {
  readonly prefix: string;
}

export class RelatedKeys {
  readonly #partition: { readonly slots: SlotSpan };
  /** By stem. */
  readonly #spans = new Map<string, RelatedSpan>();
  #isRecording = false;
  #previousKey: string | null = null;
  #previousNamespace: Namespace = 0;
  /** The slots of the present request; `#last` is -1 before its second key. */
  #first = SLOT_COUNT;
  #last = -1;
  /** Keys of the present request that are not in `#spans` yet. */
  #keys: string[] = [];

  constructor(partition: { readonly slots: SlotSpan }) {
    this.#partition = partition;
  }

  /** An evaluation begins. Background work, such as expiry, handles unrelated keys together and is not recorded. */
  begin(isRecording: boolean): void {
    if (this.#last !== -1) {
      this.#record();
      this.#first = SLOT_COUNT;
      this.#last = -1;
    }
    this.#isRecording = isRecording;
    this.#previousKey = null;
  }

  beginCall(call: Call): void {
    this.begin(relatesKeys(call.command));
    this.#noteDeclared(call, DECLARED_KEYS_MAX);
  }

  beginJob({ call, transaction }: Pick<Job, 'call' | 'transaction'>): void {
    if (call !== null) {
      this.beginCall(call);
      return;
    }
    this.begin(true);
    let countMax = DECLARED_KEYS_MAX;
    for (const one of transaction?.calls ?? []) if (countMax > 0) countMax -= this.#noteDeclared(one, countMax);
  }

  /** A script or a pop is routed by all the keys that it names, but may look up only some. Returns their number. */
  #noteDeclared({ command, argv, database }: Call, countMax: number): number {
    const { keys, keysOf, flags } = command;
    if (keysOf === null && (keys.first === keys.last || !flags.includes('blocking'))) return 0;
    const indices = keyIndicesIfValid(command, argv);
    for (const i of indices.slice(0, countMax)) this.note(database, argv[i]?.toString('latin1') ?? '');
    return indices.length;
  }

  note(namespace: Namespace, key: string): void {
    // Each partition has its own records of transactions, wherever it is split.
    if (namespace === TRANSACTION_NAMESPACE) return;
    // The token floor of a lock lies in the slot of that lock.
    if (namespace === LOCK_NAMESPACE && isFloorName(key)) return;
    const previous = this.#previousKey;
    const previousNamespace = this.#previousNamespace;
    this.#previousNamespace = namespace;
    this.#previousKey = key;
    if (previous === null || !this.#isRecording || previous === key) return;
    if (this.#last === -1) this.#add(previousNamespace, previous);
    this.#add(namespace, key);
  }

  /** The present transaction or script has a command that covers all keys. */
  noteAll(): void {
    this.#widen('', this.#partition.slots);
  }

  /** The spans since the previous call. */
  take(): readonly RelatedSpan[] {
    this.#record();
    const spans = [...this.#spans.values()];
    this.#spans.clear();
    return spans;
  }

  #add(namespace: Namespace, key: string): void {
    const slot = slotOfKey(key);
    const isWider = slot < this.#first || slot > this.#last;
    if (isWider) {
      if (!hasSlot(this.#partition.slots, slot)) return;
      this.#first = Math.min(this.#first, slot);
      this.#last = Math.max(this.#last, slot);
    }
    // A record of KAHUNA.ONCE has an internal name, so it only widens the span of the client's keys.
    if (namespace === ONCE_NAMESPACE) return;
    if (this.#keys.length < (isWider ? NAMED_KEYS.max : NAMED_KEYS.first)) this.#keys.push(key);
  }

  #record(): void {
    const span = { first: this.#first, last: this.#last };
    if (span.first < span.last) for (const key of this.#keys) this.#widen(key, span);
    this.#keys = [];
  }

  #widen(key: string, { first, last }: SlotSpan): void {
    const stem = stemOf(key);
    const known = this.#spans.get(stem);
    if (known === undefined && key !== '' && this.#spans.size >= STEMS_MAX) {
      this.#widen('', { first, last });
    } else if (known === undefined || first < known.first || last > known.last || !key.startsWith(known.prefix)) {
      const prefix = commonPrefix(known?.prefix ?? key, key);
      this.#spans.set(stemOf(prefix), {
        prefix,
        first: Math.min(first, known?.first ?? first),
        last: Math.max(last, known?.last ?? last),
      });
    }
  }
}

/** Listings such as SCAN, and a node's own requests, visit keys that have nothing to do with each other. */
function relatesKeys({ origin, keys, keysOf }: DataCommand): boolean {
  return origin !== 'node' && (keys.first !== 0 || keysOf !== null);
}
