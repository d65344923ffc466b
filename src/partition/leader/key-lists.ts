/**
 * Reads pages of keys for scans, and remembers the keys of small namespaces and of recently scanned prefixes.
 *
 * Problem. Records are ordered by slot first. So a scan of LevelDB for a few keys still visits every slot that has any
 * record, and passes over every deleted record that is not compacted yet.
 *
 * Idea. The leader sees every change, so it has to find a set of keys only once. It keeps them in a list
 * (key-list.ts), and later scans read nothing. If the namespace is fully loaded, a walk over the resident keys fills
 * the list. Otherwise the pages that scans read anyway fill it, from the first slot on. A list is complete when it
 * reaches the last slot, or when it has as many keys as the namespace.
 *
 * Invariants:
 * - From its creation on, a list receives every change that is kept.
 * - A record from LevelDB enters a list only if LevelDB had the last change of its key when the read began.
 * - Resident keys enter a list only while no evaluation has changes that may be undone.
 * - Lists are only a cache: any of them may be dropped at any time, and cursors mean the same with and without them.
 */
import { compareBytes } from '../../base/bytes.ts';
import { SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { slotOfPrefix } from '../../base/slots.ts';
import type { ScanRequest } from '../../commands/framework/view.ts';
import { prefixOfGlob } from '../../resp/glob.ts';
import { slotEnd, slotStart } from '../../storage/data/keys.ts';
import type { Namespace } from '../../values/value.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import { isPresent, type ResidentKey } from '../evaluate/resident-key.ts';
import { KEY_LIST_KEYS_MAX, KEY_LISTS_BYTES_MAX, KEY_LISTS_MAX } from '../limits.ts';
import { scannedKey } from '../records/scanned-record.ts';
import type { ScannedRange } from '../records/scanner.ts';
import { KeyList } from './key-list.ts';
import type { LeaderHost } from './leader-host.ts';
import { endingWith, type Scheduler } from './scheduler.ts';

/** A partition has its slots' share of KEY_LISTS_BYTES_MAX, but at least this. */
const BYTES_MIN = 16 * 1024;
/** Each list costs every write a little, so that of a prefix is dropped if it is not used for this long. */
const UNUSED_MS = 600_000;
/** A call of SCAN must end in time, so it walks over no more resident keys than this. */
const WALKED_KEYS_MAX = 4_000_000;
const SAMPLE_KEYS = 32;
/** On a slow disk, a page ends after this share of the command timeout, so that a scan still makes progress. */
const TIMEOUT_SHARE = 1 / 4;

type State =
  /** The list has all keys before `end`. `changed`: the keys of which a read under way may be outdated. */
  | { readonly kind: 'reading'; end: Uint8Array; readCount: number; readonly changed: Set<string> }
  | { readonly kind: 'walking'; readonly done: Promise<void> }
  | { readonly kind: 'complete' }
  /** The list is empty. It was too large when the namespace had `keyCount` keys, and this prevents another attempt. */
  | { readonly kind: 'abandoned'; readonly keyCount: number };

interface Kept {
  readonly list: KeyList;
  state: State;
  /** Monotonic ms. */
  usedMs: number;
}

interface KeyListsParts {
  readonly view: EvaluationView;
  readonly scheduler: Scheduler;
  /** The keys whose changes LevelDB may lack. */
  readonly unapplied: () => Iterable<ResidentKey>;
}

export class KeyLists {
  readonly #host: LeaderHost;
  readonly #view: EvaluationView;
  readonly #parts: KeyListsParts;
  #kept: readonly Kept[] = [];

  constructor(host: LeaderHost, parts: KeyListsParts) {
    this.#host = host;
    this.#view = parts.view;
    this.#parts = parts;
  }

  /** A page without the changes of the present evaluation; undefined if it must be read. */
  pageAtOnce(request: ScanRequest): ScannedRange | undefined {
    const { scanner } = this.#host;
    const { namespaces } = this.#view;
    const start = scanner.knownStartOf(request.cursor);
    if (start === undefined) return undefined;
    if (namespaces.keyCount(request.namespace) === 0) return { keys: [], ...scanner.extentOf(request, start, null) };
    return this.#listedPage(request, start, namespaces.flushedAt(request.namespace));
  }

  /** A page that has at least the changes that LevelDB has now. It may have keys that the request does not match. */
  async read(request: ScanRequest): Promise<ScannedRange> {
    const { scanner, appliedState, clock, commandTimeoutMs } = this.#host;
    const { namespace, cursor, count } = request;
    // The page may serve several evaluations, so it must not depend on a flush that can be undone.
    const flushedAt = appliedState.flushedAt[namespace] ?? 0;
    const start = scanner.knownStartOf(cursor);
    const kept = start === undefined ? undefined : this.#listFor(request, start);
    if (start !== undefined && kept?.state.kind === 'walking') {
      await kept.state.done;
      const page = this.#listedPage(request, start, flushedAt);
      if (page !== undefined) return page;
    }
    const lateMs = clock.monotonicMs() + commandTimeoutMs * TIMEOUT_SHARE;
    const isWhole = this.#view.namespaces.keyCount(namespace) <= count;
    const options = { flushedAt, isWhole, isLate: () => clock.monotonicMs() >= lateMs };
    const state = kept?.state;
    if (kept === undefined || state?.kind !== 'reading') return scanner.scan(request, options);
    // The list needs the keys that do not match, too, until it is certain that there are too many.
    let seenCount = 0;
    const matches = (key: string): boolean => seenCount++ <= KEY_LIST_KEYS_MAX || request.matches(key);
    const filter = kept.list.prefix === '' ? '*' : request.filter;
    state.readCount++;
    try {
      // LevelDB may return an older state of these keys.
      for (const resident of this.#parts.unapplied()) {
        if (resident.namespace === namespace && kept.list.covers(resident.key)) this.#note(kept, resident.key);
      }
      const page = await scanner.scan({ ...request, matches, filter }, options);
      this.#extend(kept, page);
      return this.#listedPage(request, page.start, flushedAt) ?? page;
    } finally {
      if (--state.readCount === 0) state.changed.clear();
    }
  }

  /** An evaluation whose changes are kept has changed the key. Hot path (bench: compat/bench, SET). */
  touched({ namespace, key }: ResidentKey): void {
    for (const kept of this.#kept) {
      if (kept.list.namespace === namespace && kept.list.covers(key)) this.#note(kept, key);
    }
  }

  dropUnused(): void {
    if (this.#kept.length === 0) return;
    const oldestMs = this.#host.clock.monotonicMs() - UNUSED_MS;
    for (const kept of this.#kept) {
      const isLasting = kept.list.prefix === '' && kept.state.kind === 'complete';
      if (kept.usedMs < oldestMs && !isLasting) this.#drop(kept);
    }
  }

  #listedPage(request: ScanRequest, start: Uint8Array, flushedAt: Timestamp): ScannedRange | undefined {
    const prefix = prefixOfGlob(request.filter);
    const kept = this.#kept.find(
      ({ list, state }) => list.namespace === request.namespace && state.kind === 'complete' && list.covers(prefix),
    );
    if (kept === undefined) return undefined;
    kept.usedMs = this.#host.clock.monotonicMs();
    const { keys, stop } = kept.list.select({ start, count: request.count, prefix, flushedAt });
    return { keys, ...this.#host.scanner.extentOf(request, start, stop) };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Filling

  /** The list that a request helps to fill. It is created if necessary. */
  #listFor({ namespace, filter, count }: ScanRequest, start: Uint8Array): Kept | undefined {
    const { namespaces, residents } = this.#view;
    const wanted = prefixOfGlob(filter);
    // The keys of one slot take one seek.
    if (slotOfPrefix(wanted) !== null || !this.#isSettled) return undefined;
    const keyCount = namespaces.keyCount(namespace);
    const canWalk = residents.isFullyLoaded(namespace) && keyCount <= WALKED_KEYS_MAX;
    const isSmall = keyCount <= KEY_LIST_KEYS_MAX;
    const prefix = isSmall && (canWalk || keyCount <= count) ? '' : wanted;
    if (!isSmall && (prefix === '' || (canWalk && this.#isCommon(namespace, prefix, keyCount)))) return undefined;
    const found = this.#kept.find(({ list }) => list.namespace === namespace && list.prefix === prefix);
    if (found !== undefined) {
      const { state } = found;
      const isOutdated =
        state.kind === 'abandoned' ? keyCount <= state.keyCount / 2 : state.kind === 'reading' && canWalk;
      if (state.kind === 'reading') found.usedMs = this.#host.clock.monotonicMs();
      if (!isOutdated) return found;
      this.#drop(found);
    }
    const isFirstPage = compareBytes(start, slotStart(this.#host.slots.first)) === 0;
    return isFirstPage || (canWalk && isSmall) ? this.#create(namespace, prefix, canWalk) : undefined;
  }

  /** True if a sample shows that the prefix has too many keys for a list. Pages from LevelDB then fill quickly. */
  #isCommon(namespace: Namespace, prefix: string, keyCount: number): boolean {
    let [seenCount, foundCount] = [0, 0];
    for (const resident of this.#view.residents.keysOf(namespace)) {
      if (isPresent(resident) && resident.key.startsWith(prefix)) foundCount++;
      if (++seenCount === SAMPLE_KEYS) break;
    }
    // One key may be chance.
    return ((foundCount - 1) / SAMPLE_KEYS) * keyCount > KEY_LIST_KEYS_MAX;
  }

  #create(namespace: Namespace, prefix: string, canWalk: boolean): Kept {
    const { slots, clock } = this.#host;
    const list = new KeyList(namespace, prefix, (key) => this.#host.slotOf(key));
    const state: State = { kind: 'reading', end: slotStart(slots.first), readCount: 0, changed: new Set() };
    const kept: Kept = { list, state, usedMs: clock.monotonicMs() };
    if (this.#kept.length >= KEY_LISTS_MAX) this.#dropOldest(this.#kept);
    this.#kept = [...this.#kept, kept];
    if (canWalk) {
      const done = new Promise<void>((resolve) =>
        this.#parts.scheduler.addFirst(endingWith(this.#walk(kept), resolve)),
      );
      kept.state = { kind: 'walking', done };
    }
    return kept;
  }

  /** The scheduler takes these steps between evaluations. */
  *#walk(kept: Kept): InSteps<void> {
    const { list } = kept;
    const { residents } = this.#view;
    const steps = residents.walk(list.namespace, ({ key }) => {
      if (list.covers(key)) this.#note(kept, key);
    });
    while (kept.state.kind === 'walking') {
      if (!residents.isFullyLoaded(list.namespace)) this.#drop(kept);
      else if (steps.next().done !== true) yield;
      else if (!isAbandoned(kept)) kept.state = { kind: 'complete' };
    }
  }

  #extend(kept: Kept, page: ScannedRange): void {
    const { list, state } = kept;
    if (state.kind !== 'reading' || compareBytes(page.start, state.end) > 0) return;
    if (page.keys.length > KEY_LIST_KEYS_MAX) {
      this.#abandon(kept);
      return;
    }
    for (const found of page.keys) if (!state.changed.has(found.key)) list.set(found);
    if (compareBytes(page.end, state.end) > 0) state.end = page.end;
    if (compareBytes(state.end, slotEnd(this.#host.slots.last)) >= 0 || this.#hasAllKeys(list))
      kept.state = { kind: 'complete' };
    this.#limit(kept);
  }

  #hasAllKeys(list: KeyList): boolean {
    const { namespaces } = this.#view;
    const keyCount = namespaces.keyCount(list.namespace);
    return (
      this.#isSettled && list.size >= keyCount && list.countAfter(namespaces.flushedAt(list.namespace)) === keyCount
    );
  }

  /** True if no evaluation has changes that may be undone. */
  get #isSettled(): boolean {
    return this.#view.changes.undoLog.count === 0;
  }

  /** Copies the state of a key from memory. A key that is not there was flushed, or its change was rolled back. */
  #note(kept: Kept, key: string): void {
    const { list, state } = kept;
    const resident = state.kind === 'abandoned' ? undefined : this.#view.residents.get(list.namespace, key);
    if (resident === undefined) return;
    const { bytes } = list;
    if (isPresent(resident)) list.set(scannedKey(resident));
    else list.delete(key);
    if (state.kind === 'reading' && state.readCount > 0 && state.changed.add(key).size > KEY_LIST_KEYS_MAX)
      this.#drop(kept);
    else if (list.bytes > bytes) this.#limit(kept);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Limits

  /** The list has grown. */
  #limit(kept: Kept): void {
    const { first, last } = this.#host.slots;
    const bytesMax = Math.max(BYTES_MIN, (KEY_LISTS_BYTES_MAX * (last - first + 1)) / SLOT_COUNT);
    if (kept.list.size > KEY_LIST_KEYS_MAX || kept.list.bytes > bytesMax) this.#abandon(kept);
    while (this.#kept.reduce((sum, { list }) => sum + list.bytes, 0) > bytesMax)
      this.#dropOldest(this.#kept.filter((other) => other !== kept && other.list.bytes > 0));
  }

  #abandon(kept: Kept): void {
    kept.state = { kind: 'abandoned', keyCount: this.#view.namespaces.keyCount(kept.list.namespace) };
    kept.list.clear();
  }

  #drop(kept: Kept): void {
    this.#abandon(kept);
    this.#kept = this.#kept.filter((other) => other !== kept);
  }

  #dropOldest(candidates: readonly Kept[]): void {
    this.#drop(candidates.reduce((oldest, kept) => (kept.usedMs < oldest.usedMs ? kept : oldest)));
  }
}

function isAbandoned({ state }: Kept): boolean {
  return state.kind === 'abandoned';
}
