/** A local copy of the strings under a prefix: a listing at one revision, and then the changes after it. */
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
    // Without history, this fails with a clearer error than the second page of a listing.
    await reader.watch(prefix, '$');
    for (let listingCount = 1; ; listingCount++) {
      try {
        const { revision, values } = await list(route, reader, prefix);
        listingCount = 0;
        yield { revision, values };
        yield* follow(reader, prefix, String(revision), values);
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

async function list(
  route: Route,
  reader: Reader,
  prefix: string,
): Promise<{ readonly revision: number; readonly values: Map<string, string> }> {
  const values = new Map<string, string>();
  for (let continued: readonly (string | number | Buffer)[] = []; ; ) {
    const words = ['PREFIX', route.keyPrefix + prefix, 'COUNT', PAGE_COUNT, 'VALUES', ...continued];
    const reply: unknown = await reader.read((redis) => redis.callBuffer('KAHUNA.RANGE', words));
    const [revision, last, entries] = reply as readonly [number | string, Buffer | null, readonly RawChange[]];
    for (const entry of entries) apply(values, changeOf(route, entry));
    if (last === null) return { revision: Number(revision), values };
    continued = ['AFTER', last, 'ASOF', revision];
  }
}

async function* follow(
  reader: Reader,
  prefix: string,
  from: string,
  values: Map<string, string>,
): AsyncGenerator<MirrorState, never, undefined> {
  for (let position = from; ; ) {
    const page = await reader.watch(prefix, position, ['COUNT', PAGE_COUNT, 'BLOCK', BLOCK_MS, 'NOTTL']);
    ({ position } = page);
    for (const change of page.events) apply(values, change);
    if (page.events.length > 0) yield { revision: Number(position), values };
  }
}

function apply(values: Map<string, string>, { key, value }: Change): void {
  if (key === null) values.clear();
  else if (value === null) values.delete(key);
  else values.set(key, value);
}
