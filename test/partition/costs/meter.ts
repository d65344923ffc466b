/** Counts the work of a leader from outside, by wrapping its store and the methods of the tables in memory. */
import { KeyTable } from '../../../src/partition/evaluate/cache/key-table.ts';
import type { DataStore, RecordSource } from '../../../src/storage/data/types.ts';
import { CountedTree } from '../../../src/values/collections/counted-tree.ts';
import { ElementTable } from '../../../src/values/collections/element-table.ts';
import { SortedTable } from '../../../src/values/collections/sorted-table.ts';
import type { TestLeader } from '../leader.ts';

export interface Cost {
  /** Records that were read from the store. */
  read: number;
  /** Elements and keys that were visited in memory. */
  visited: number;
  /** The size of the new log entries, in records. */
  written: number;
}

/** A long record, such as a page of a string, counts once for each this many bytes. */
const RECORD_BYTES = 128;
const TABLES = [ElementTable, SortedTable, CountedTree, KeyTable];

type Method = (this: unknown, ...args: unknown[]) => unknown;

/** Replaces methods until `restore` is called. */
class Wrappers {
  readonly #undo: (() => void)[] = [];

  /** `seen` gets the result of each call, and returns what the caller gets. */
  wrap<T>(owner: object, name: string, seen: (result: T) => T): void {
    const methods = owner as Record<string, Method>;
    const original = methods[name] as Method;
    methods[name] = function (...args) {
      return seen(original.apply(this, args) as T);
    };
    this.#undo.push(() => {
      methods[name] = original;
    });
  }

  restore(): void {
    for (const undo of this.#undo.reverse()) undo();
  }
}

export async function costOf(leader: TestLeader, work: () => Promise<void>): Promise<Cost> {
  const cost = { read: 0, visited: 0, written: 0 };
  const wrappers = new Wrappers();
  const firstEntry = leader.entries.length;
  countReads(wrappers, leader.data, cost);
  countVisits(wrappers, cost);
  try {
    await work();
  } finally {
    wrappers.restore();
  }
  for (const entry of leader.entries.slice(firstEntry)) cost.written += recordsIn(entry);
  return cost;
}

function recordsIn(bytes: Uint8Array | undefined): number {
  return Math.max(1, Math.ceil((bytes?.length ?? 0) / RECORD_BYTES));
}

function countReads(wrappers: Wrappers, data: DataStore, cost: Cost): void {
  const countIterators = (source: RecordSource): void => {
    wrappers.wrap<ReturnType<RecordSource['iterate']>>(source, 'iterate', (iterator) => {
      wrappers.wrap<ReturnType<typeof iterator.next>>(iterator, 'next', async (reading) => {
        const records = await reading;
        for (const { sealed } of records) cost.read += recordsIn(sealed);
        return records;
      });
      return iterator;
    });
  };
  countIterators(data);
  wrappers.wrap<ReturnType<DataStore['get']>>(data, 'get', (record) => {
    cost.read += recordsIn(record?.payload);
    return record;
  });
  wrappers.wrap<ReturnType<DataStore['snapshot']>>(data, 'snapshot', (snapshot) => {
    countIterators(snapshot);
    wrappers.wrap<ReturnType<typeof snapshot.get>>(snapshot, 'get', async (reading) => {
      const sealed = await reading;
      cost.read += recordsIn(sealed);
      return sealed;
    });
    return snapshot;
  });
}

/** Each call of a table's method is a visit, and so is each element that the call returns, yields or copies. */
function countVisits(wrappers: Wrappers, cost: Cost): void {
  function* counted(items: Iterable<unknown>): Generator<unknown, void> {
    for (const item of items) {
      cost.visited++;
      yield item;
    }
  }
  for (const table of TABLES) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(table.prototype))) {
      if (name === 'constructor' || typeof value !== 'function') continue;
      const isGenerator = (value as Method).constructor.name === 'GeneratorFunction';
      wrappers.wrap<unknown>(table.prototype, name, (result) => {
        cost.visited++;
        if (Array.isArray(result)) cost.visited += result.length;
        else if (result instanceof table) cost.visited += result.size;
        return isGenerator ? counted(result as Iterable<unknown>) : result;
      });
    }
  }
}
