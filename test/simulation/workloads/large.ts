/**
 * Clients that write large values and long batches, and read them. A value names its write and is filled with one letter
 * up to a length that follows from the name, so a mixture of two writes is noticed. Each key, and each batch as a whole,
 * is a register.
 */
import type { RegisterAction, RegisterOperation } from '../checkers/register.ts';
import { Actor, type Workload } from '../workload.ts';
import { brokenRegisters } from './registers.ts';
import type { Request, Stage } from './stage.ts';

/** Around the sizes from which messages, entries and writes are treated as long. */
const LENGTHS = [20_000, 70_000, 150_000, 300_000, 1_200_000];
const LONGEST = 4_300_000;
const LONGEST_EVERY = 16;
const BATCH_KEYS = 150;
const BATCH_VALUE_BYTES = 1_000;
/** Number of operations after which a new key replaces the old one, because the check is exponential. */
const OPERATIONS_MAX = 40;
/** Unknown writes stay open for ever: a key with more of them is not used any more. */
const UNKNOWN_MAX = 5;
/** The clients stop after writing so much. The run's history keeps every value that was written or read. */
const WRITTEN_BYTES_MAX = 128 * 1024 * 1024;

interface Register {
  readonly name: string;
  readonly keys: readonly string[];
  readonly operations: RegisterOperation[];
  begun: number;
  unknown: number;
}

export class LargeWorkload implements Workload {
  readonly name = 'large';
  okCount = 0;
  readonly #stage: Stage;
  readonly #all: Register[] = [];
  readonly #broken: string[] = [];
  #value: Register;
  #batch: Register;
  #nextId = 0;
  #writtenBytes = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#value = this.#fresh(1);
    this.#batch = this.#fresh(BATCH_KEYS);
  }

  #fresh(keyCount: number): Register {
    const name = `large:${this.#all.length}`;
    const keys = Array.from({ length: keyCount }, (_, i) => `{${name}}${i}`);
    const register = { name, keys, operations: [], begun: 0, unknown: 0 };
    this.#all.push(register);
    return register;
  }

  start(): readonly Promise<void>[] {
    return Array.from({ length: 3 }, (_, i) => this.#run(new Actor(this.#stage, `large${i}`)));
  }

  async #run(actor: Actor): Promise<void> {
    while (this.#writtenBytes < WRITTEN_BYTES_MAX && (await actor.think())) {
      if (isWorn(this.#value)) this.#value = this.#fresh(1);
      if (isWorn(this.#batch)) this.#batch = this.#fresh(BATCH_KEYS);
      const register = actor.random.chance(0.7) ? this.#value : this.#batch;
      register.begun++;
      await this.#act(actor, register);
    }
  }

  async #act(actor: Actor, register: Register): Promise<void> {
    const isRead = actor.random.chance(0.6);
    const id = isRead ? '' : `${this.#nextId++}`;
    const action: RegisterAction = isRead ? { kind: 'read' } : { kind: 'write', value: id };
    const request = requestOf(register, id);
    for (const word of request) this.#writtenBytes += String(word).length;
    const isExec = Math.floor(Number(id) / LONGEST_EVERY) % 2 === 1;
    const { client, startMs, endMs, outcome } = await (isExec ? actor.exec([request]) : actor.call(...request));
    if (outcome.kind !== 'ok') {
      if (outcome.kind === 'unknown' && !isRead) register.unknown++;
      register.operations.push({ client, startMs, endMs, action, outcome: outcome.kind });
      return;
    }
    this.okCount++;
    const answer = isRead ? this.#idIn(register, outcome.reply) : id;
    register.operations.push({ client, startMs, endMs, action, outcome: 'ok', answer });
  }

  /** The write whose values these are; notes a violation if they are not whole. */
  #idIn(register: Register, reply: unknown): string | null {
    const values: readonly unknown[] = Array.isArray(reply) ? reply : [reply];
    const [first] = values;
    const id = typeof first === 'string' ? (first.split(':', 1)[0] ?? '') : null;
    const wanted = id === null ? null : valueOf(register, id);
    const wrong = values.findIndex((value) => value !== wanted);
    if (wrong !== -1) {
      const shown = String(values[wrong]).slice(0, 20);
      this.#broken.push(`${register.name}: not one write as a whole: ${id ?? 'nothing'}, and at ${wrong} ${shown}`);
    }
    return id;
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    return [...this.#broken, ...brokenRegisters(this.#stage, this.#all)];
  }
}

function isWorn({ begun, unknown }: Register): boolean {
  return begun >= OPERATIONS_MAX || unknown > UNKNOWN_MAX;
}

function valueOf({ keys }: Register, id: string): string {
  const number = Number(id);
  const length = number % LONGEST_EVERY === LONGEST_EVERY - 1 ? LONGEST : (LENGTHS[number % LENGTHS.length] ?? 0);
  const letter = String.fromCharCode(97 + (number % 26));
  return `${id}:`.padEnd(keys.length > 1 ? BATCH_VALUE_BYTES : length, letter);
}

/** `id`: of the write; empty for a read. */
function requestOf(register: Register, id: string): Request {
  const { keys } = register;
  const isBatch = keys.length > 1;
  if (id === '') return [isBatch ? 'MGET' : 'GET', ...keys];
  const value = valueOf(register, id);
  return isBatch ? ['MSET', ...keys.flatMap((key) => [key, value])] : ['SET', keys[0] ?? '', value];
}
