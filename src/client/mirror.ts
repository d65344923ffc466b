/**
 * A local copy of the strings under a prefix. The pages of its listing have different revisions, so the changes since
 * the first page are replayed up to the last one before the copy is shown.
 */
import { replyCode } from './errors.ts';
import { BLOCK_MS, type Change, changeOf, type RawChange, Reader } from './feed.ts';
import type { Route } from './route.ts';
import { backOff } from './waiting.ts';

const PAGE_COUNT = 1_000;
/** If this many listings in a row outlast the history, the retention is too short. */
const LISTINGS_MAX = 20;

export interface MirrorOptions {
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
}

export interface MirrorState {
  readonly revision: number;
  /** The strings as of the revision, by key. The map may change once the next state is requested. */
  readonly values: ReadonlyMap<string, string>;
}

export async function* mirror(
  route: Route,
  prefix: string,
  { signal }: MirrorOptions,
): AsyncGenerator<MirrorState, void, undefined> {
  if (typeof prefix !== 'string') throw new TypeError('prefix must be a string');
  const reader = new Reader(route, signal);
  try {
    // Without history, this fails before any listing.
    await reader.watch(prefix, '$');
    for (let listingCount = 1; ; listingCount++) {
      try {
        for await (const state of follow(reader, prefix, await list(route, reader, prefix))) {
          listingCount = 0;
          yield state;
        }
      } catch (error) {
        if (replyCode(error) !== 'HISTORYGONE' || listingCount === LISTINGS_MAX) throw error;
      }
      await backOff(listingCount + 1, { signal });
    }
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  } finally {
    reader.close();
  }
}

interface Listing {
  readonly values: Map<string, string>;
  /** Of the first page, and of the last one. */
  readonly firstRevision: number;
  readonly lastRevision: number;
}

async function list(route: Route, reader: Reader, prefix: string): Promise<Listing> {
  const values = new Map<string, string>();
  let firstRevision: number | undefined;
  for (let continued: readonly (string | number | Buffer)[] = []; ;) {
    const words = ['PREFIX', route.keyPrefix + prefix, 'COUNT', PAGE_COUNT, 'VALUES', ...continued];
    const reply: unknown = await reader.read((redis) => redis.callBuffer('KAHUNA.RANGE', words));
    const [revision, last, entries] = reply as readonly [number | string, Buffer | null, readonly RawChange[]];
    for (const entry of entries) apply(values, changeOf(route, entry));
    firstRevision ??= Number(revision);
    if (last === null) return { values, firstRevision, lastRevision: Number(revision) };
    continued = ['AFTER', last];
  }
}

async function* follow(
  reader: Reader,
  prefix: string,
  { values, firstRevision, lastRevision }: Listing,
): AsyncGenerator<MirrorState, never, undefined> {
  for (let revision = firstRevision, hasNews = true; ;) {
    const isExact = revision >= lastRevision;
    if (isExact && hasNews) yield { revision, values };
    const wait = isExact ? ['BLOCK', BLOCK_MS] : [];
    const { position, events } = await reader.watch(prefix, String(revision), ['COUNT', PAGE_COUNT, 'NOTTL', ...wait]);
    for (const change of events) apply(values, change);
    revision = Number(position);
    hasNews = !isExact || events.length > 0;
  }
}

function apply(values: Map<string, string>, { key, value }: Change): void {
  if (key === null) values.clear();
  else if (value === null) values.delete(key);
  else values.set(key, value);
}
