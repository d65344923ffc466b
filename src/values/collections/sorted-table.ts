/**
 * Names with payloads in the order of the names, in memory, for lists and streams: elements can be accessed by index,
 * and one at either end is added, found and removed without a search.
 *
 * The elements lie in runs of up to RUN_MAX. A run has its elements somewhere in the middle of its arrays, so that it
 * grows at both ends. Each knows the *number* of its first element. Numbers rise by one from element to element; the
 * first element's number is arbitrary, so a change at either end does not renumber the other runs.
 *
 * Hot path (bench: LPUSH, RPOP and LRANGE in compat/bench).
 */
import { mustExist } from '../../base/assert.ts';

const RUN_MAX = 128;
/** A run with fewer elements looks for a neighbour to merge with. */
const SPARSE = RUN_MAX / 4;
/** The most elements in a merged run, so that the next insertion does not split it again. */
const JOINED_MAX = (RUN_MAX * 3) / 4;

/** The elements are at `from` up to, not including, `to`. A run is empty only if the whole table is. */
class Run {
  readonly names: string[];
  readonly payloads: string[];
  from: number;
  to: number;
  number: number;

  constructor(names: string[], payloads: string[], { from, to, number }: Pick<Run, 'from' | 'to' | 'number'>) {
    this.names = names;
    this.payloads = payloads;
    this.from = from;
    this.to = to;
    this.number = number;
  }

  copy(): Run {
    return new Run(this.names.slice(), this.payloads.slice(), this);
  }

  get size(): number {
    return this.to - this.from;
  }

  get first(): string {
    return this.names[this.from] as string;
  }

  /** Where the name stands, or belongs. */
  positionOf(name: string): number {
    const { names, from, to } = this;
    if (from === to || name > (names[to - 1] as string)) return to;
    let low = from;
    let high = to - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((names[middle] as string) < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  isAt(index: number, name: string): boolean {
    return index < this.to && this.names[index] === name;
  }

  /** The run must not be full. */
  insert(index: number, name: string, payload: string): void {
    const isEarly = index - this.from < this.to - index;
    if (this.from > 0 && (isEarly || this.to === RUN_MAX)) {
      for (let at = this.from--; at < index; at++) this.#copy(at, at - 1);
      this.#put(index - 1, name, payload);
    } else {
      for (let at = this.to++; at > index; at--) this.#copy(at - 1, at);
      this.#put(index, name, payload);
    }
  }

  remove(index: number): void {
    if (index - this.from < this.to - 1 - index) {
      for (let at = index; at > this.from; at--) this.#copy(at - 1, at);
      this.#put(this.from++, '', '');
    } else {
      for (let at = index + 1; at < this.to; at++) this.#copy(at, at - 1);
      this.#put(--this.to, '', '');
    }
  }

  /** Moves the elements from a position on to an empty run. */
  give(index: number, other: Run): void {
    for (let at = index; at < this.to; at++) {
      other.#put(other.to++, this.names[at] as string, this.payloads[at] as string);
      this.#put(at, '', '');
    }
    this.to = index;
  }

  #copy(from: number, to: number): void {
    this.#put(to, this.names[from] as string, this.payloads[from] as string);
  }

  #put(index: number, name: string, payload: string): void {
    this.names[index] = name;
    this.payloads[index] = payload;
  }
}

/** `at`: where its first element will be. */
function emptyRun(at: number, number: number): Run {
  const texts = (): string[] => new Array<string>(RUN_MAX).fill('');
  return new Run(texts(), texts(), { from: at, to: at, number });
}

export class SortedTable {
  size = 0;
  #runs: Run[] = [emptyRun(0, 0)];
  /** The run that was read last: neighbours are read one after the other. */
  #read: Run = this.#runAt(0);

  copy(): SortedTable {
    const copy = new SortedTable();
    copy.size = this.size;
    copy.#runs = this.#runs.map((run) => run.copy());
    copy.#read = copy.#runAt(0);
    return copy;
  }

  get(name: string): string | undefined {
    const run = this.#runAt(this.#runOf(name));
    const index = run.positionOf(name);
    return run.isAt(index, name) ? run.payloads[index] : undefined;
  }

  /** Adds the element, or replaces its payload. */
  set(name: string, payload: string): void {
    let index = this.#runOf(name);
    let run = this.#runAt(index);
    let position = run.positionOf(name);
    if (run.isAt(position, name)) {
      run.payloads[position] = payload;
      return;
    }
    if (run.size === RUN_MAX) {
      index = this.#makeRoom(index, position);
      run = this.#runAt(index);
      position = run.positionOf(name);
    }
    run.insert(position, name, payload);
    this.size++;
    this.#renumber(index, 1);
  }

  delete(name: string): void {
    const index = this.#runOf(name);
    const run = this.#runAt(index);
    const position = run.positionOf(name);
    if (!run.isAt(position, name)) return;
    run.remove(position);
    this.size--;
    this.#renumber(index, -1);
    if (run.size < SPARSE && this.#runs.length > 1) this.#thin(index);
  }

  /** `at`: 0 up to, not including, `size`. */
  nameAt(at: number): string {
    const run = this.#runWith(at);
    return run.names[this.#positionIn(run, at)] as string;
  }

  payloadAt(at: number): string {
    const run = this.#runWith(at);
    return run.payloads[this.#positionIn(run, at)] as string;
  }

  /** The payloads from an index up to, not including, another. */
  payloads(from: number, to: number): string[] {
    const found: string[] = [];
    for (let at = from; at < to;) {
      const run = this.#runWith(at);
      const first = this.#positionIn(run, at);
      const end = Math.min(run.to, first + to - at);
      for (let index = first; index < end; index++) found.push(run.payloads[index] as string);
      at += end - first;
    }
    return found;
  }

  /** How many elements have lower names. */
  countBelow(name: string): number {
    const run = this.#runAt(this.#runOf(name));
    return run.number - this.#runAt(0).number + run.positionOf(name) - run.from;
  }

  #runAt(index: number): Run {
    return this.#runs[index] as Run;
  }

  /** The last run that begins at or before the name; the first one if none does. */
  #runOf(name: string): number {
    const runs = this.#runs;
    let low = 0;
    let high = runs.length - 1;
    if (high === 0 || name >= (runs[high] as Run).first) return high;
    if (name < (runs[1] as Run).first) return 0;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((runs[middle] as Run).first <= name) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #positionIn(run: Run, at: number): number {
    return run.from + at + this.#runAt(0).number - run.number;
  }

  #runWith(at: number): Run {
    const runs = this.#runs;
    const number = at + (runs[0] as Run).number;
    const read = this.#read;
    if (number >= read.number && number - read.number < read.size) return read;
    let low = 0;
    let high = runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((runs[middle] as Run).number <= number) low = middle;
      else high = middle - 1;
    }
    this.#read = runs[low] as Run;
    return this.#read;
  }

  /** A run has gained or lost an element: the numbers on the shorter side of it change. */
  #renumber(index: number, by: 1 | -1): void {
    const runs = this.#runs;
    if (index < runs.length >>> 1) for (let i = 0; i <= index; i++) (runs[i] as Run).number -= by;
    else for (let i = index + 1; i < runs.length; i++) (runs[i] as Run).number += by;
  }

  /** Makes room for an element at a position in a full run. Returns the run in which the element belongs. */
  #makeRoom(index: number, position: number): number {
    const run = this.#runAt(index);
    // At the ends runs stay full, since more will come there.
    if (index === 0 && position === run.from) {
      this.#runs.unshift(emptyRun(RUN_MAX, run.number));
      return 0;
    }
    const isAtEnd = index === this.#runs.length - 1 && position === run.to;
    const from = isAtEnd ? run.to : RUN_MAX >>> 1;
    const added = emptyRun(0, run.number + from - run.from);
    run.give(from, added);
    this.#runs.splice(index + 1, 0, added);
    return position >= from ? index + 1 : index;
  }

  /** Handles a run that has few elements, or none. */
  #thin(index: number): void {
    const run = this.#runAt(index);
    const previous = this.#runs[index - 1];
    const next = this.#runs[index + 1];
    if (run.size === 0) this.#drop(index);
    else if (next !== undefined && run.size + next.size <= JOINED_MAX) this.#join(index);
    else if (previous !== undefined && previous.size + run.size <= JOINED_MAX) this.#join(index - 1);
  }

  /** Merges this run and the next into a new one. */
  #join(index: number): void {
    const run = this.#runAt(index);
    const next = mustExist(this.#runs[index + 1], 'a run has a next one');
    const joined = emptyRun(0, run.number);
    run.give(run.from, joined);
    next.give(next.from, joined);
    this.#runs[index] = joined;
    this.#drop(index + 1);
  }

  #drop(index: number): void {
    if (index === 0) this.#runs.shift();
    else this.#runs.splice(index, 1);
    this.#read = this.#runAt(0);
  }
}
