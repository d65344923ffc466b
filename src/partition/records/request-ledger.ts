/**
 * The requests whose answers are in the log, so that a repeated request is applied exactly once (the idea of RIFL, Lee
 * et al., SOSP 2015, with the log itself as the completion record).
 *
 * The ledger costs nothing while no request is repeated. It is built from the answers in the log when the first retry
 * arrives, kept up to date while more may follow, and dropped afterwards. The log, together with the answers that came
 * with a snapshot, goes back further than every deadline. So a request that is not found was never applied, and, at a
 * leader whose first own entry has committed, never will be.
 *
 * The ledger is built while clients wait, from up to a million answers, so it stores positions in the entries instead
 * of copies, and creates no object per answer.
 */
import { getU32, getU64 } from '../../base/bytes.ts';
import type { LogIndex } from '../../base/ids.ts';
import {
  ANSWER_HEADER_BYTES,
  type AnswerRun,
  answerSizeAt,
  type RecordedAnswer,
  type RequestId,
} from './entry-format.ts';

/** Stands for an offset if the bytes are the answer itself. */
const WHOLE = -1;

export interface KnownAnswer {
  /** 0 if the entry has left the log, having committed long ago. */
  readonly index: LogIndex;
  readonly reply: Uint8Array;
}

export class RequestLedger {
  /** By node, boot and block of counters: the request's counter → position in the arrays below. */
  readonly #positions = new Map<string, Map<number, number>>();
  readonly #bytes: Uint8Array[] = [];
  readonly #offsets: number[] = [];
  readonly #indices: LogIndex[] = [];
  /** The origin of the last look-up: consecutive answers usually have the same one. */
  #lastNode = -1;
  #lastEpoch = -1;
  #lastBlock = -1;
  #lastCounters = new Map<number, number>();

  /** Adds the answers without copying them, so their bytes must not change. */
  addAll({ count, bytes }: AnswerRun, index: LogIndex): void {
    for (let left = count, offset = 0; left > 0; left--) {
      const counter = getU64(bytes, offset + 12);
      this.#countersOf(getU32(bytes, offset), getU64(bytes, offset + 4), counter).set(counter, this.#offsets.length);
      this.#bytes.push(bytes);
      this.#offsets.push(offset);
      this.#indices.push(index);
      offset += answerSizeAt(bytes, offset);
    }
  }

  /** Adds one answer whose entry is not written yet. `reply` is kept. */
  add(answer: RecordedAnswer, index: LogIndex): void {
    this.#countersOf(answer.node, answer.epoch, answer.counter).set(answer.counter, this.#offsets.length);
    this.#bytes.push(answer.reply);
    this.#offsets.push(WHOLE);
    this.#indices.push(index);
  }

  find(id: RequestId): KnownAnswer | undefined {
    const position = this.#positions.get(originOf(id.node, id.epoch, blockOf(id.counter)))?.get(id.counter);
    const bytes = position === undefined ? undefined : this.#bytes[position];
    if (position === undefined || bytes === undefined) return undefined;
    const index = this.#indices[position] ?? 0;
    const offset = this.#offsets[position] ?? 0;
    if (offset === WHOLE) return { index, reply: bytes.slice() };
    return { index, reply: bytes.slice(offset + ANSWER_HEADER_BYTES, offset + answerSizeAt(bytes, offset)) };
  }

  #countersOf(node: number, epoch: number, counter: number): Map<number, number> {
    const block = blockOf(counter);
    if (node === this.#lastNode && epoch === this.#lastEpoch && block === this.#lastBlock) return this.#lastCounters;
    const counters = this.#positions.getOrInsertComputed(originOf(node, epoch, block), () => new Map());
    this.#lastBlock = block;
    this.#lastNode = node;
    this.#lastEpoch = epoch;
    this.#lastCounters = counters;
    return counters;
  }
}

/** One Map with millions of counters would block the thread whenever it grows. */
function blockOf(counter: number): number {
  return Math.floor(counter / 2 ** 16);
}

function originOf(node: number, epoch: number, block: number): string {
  return `${node}:${epoch}:${block}`;
}
