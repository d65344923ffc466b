/** A leader, and coordinators that send it the steps of transactions across partitions. */
import { strict as assert } from 'node:assert';
import { decode, encode } from '../../src/base/schema.ts';
import {
  CHECK_REQUEST,
  COMMIT_REQUEST,
  type Fetched,
  FETCHED,
  type Intent,
  INTENT,
  KEY_NAMES,
  LOCK_REQUEST,
  type Outcome,
  OUTCOME,
  RESOLVE_REQUEST,
  STATUS_REQUEST,
  TRANSACTION_IDS,
} from '../../src/partition/records/transaction-messages.ts';
import type { KeyCheck, TransactionId } from '../../src/partition/records/transaction-parts.ts';
import { decodeReplies } from '../../src/resp/decode.ts';
import { EncodedReply, ErrorReply, type Reply, Status } from '../../src/resp/reply.ts';
import { type Namespace, TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { type JobFields, TestLeader } from './leader.ts';

export const A: TransactionId = { node: 5, epoch: 1, counter: 1 };
export const B: TransactionId = { node: 5, epoch: 1, counter: 2 };
export const C: TransactionId = { node: 6, epoch: 1, counter: 1 };
export const WAITING = '(waits)';

/** A leader, and coordinators that send it requests. Reading one answer first completes all work. */
export class World {
  readonly leader: TestLeader;
  #asked = 0;

  constructor(leader: TestLeader) {
    this.leader = leader;
  }

  static async create(): Promise<World> {
    return new World(await TestLeader.create());
  }

  get nowMs(): number {
    return this.leader.time.now();
  }

  /**
   * Sends a step. The returned function completes all work and returns the answer, or the fact that there is none yet.
   */
  send(spec: string, payload: Buffer, fields: JobFields = {}): () => Promise<Reply> {
    const name = `${spec} ${this.#asked++}`;
    this.leader.submit(name, [spec, payload.toString('latin1')], fields);
    return async () => {
      await this.leader.settle();
      const { replies } = this.leader;
      const reply = replies.has(name) ? (replies.get(name) ?? null) : WAITING;
      return reply instanceof EncodedReply ? (decodeReplies(reply.bytes)[0] ?? null) : reply;
    };
  }

  plain(...argv: readonly string[]): () => Promise<Reply> {
    const name = `${argv[0] ?? ''} ${this.#asked++}`;
    this.leader.submit(name, argv);
    return () => this.#answerTo(name);
  }

  exec(...calls: readonly (readonly string[])[]): () => Promise<Reply> {
    const name = `EXEC ${this.#asked++}`;
    this.leader.submitTransaction(name, calls);
    return () => this.#answerTo(name);
  }

  async #answerTo(name: string): Promise<Reply> {
    await this.leader.settle();
    return this.leader.replies.has(name) ? shown(this.leader.replies.get(name) ?? null) : WAITING;
  }

  ask(...argv: readonly string[]): Promise<Reply> {
    return this.plain(...argv)();
  }

  lock(
    id: TransactionId,
    keys: readonly string[],
    options: {
      readonly waits?: boolean;
      readonly leaseMs?: number;
      readonly mode?: 'read' | 'write';
      readonly isConfirmed?: boolean;
      readonly namespace?: Namespace;
    } = {},
  ): () => Promise<Fetched | string> {
    const { waits = false, leaseMs = 10_000, mode = 'write', isConfirmed = false, namespace = 0 } = options;
    const payload = encode(LOCK_REQUEST, {
      id,
      waits,
      isConfirmed,
      leaseMs,
      keys: keys.map((key) => ({ namespace, key, mode })),
    });
    const answer = this.send('%TXLOCK', payload);
    return async () => fetchedOf(await answer());
  }

  async read(...keys: readonly string[]): Promise<Fetched> {
    const fetched = fetchedOf(
      await this.send(
        '%TXGET',
        encode(
          KEY_NAMES,
          keys.map((key) => ({ namespace: 0, key })),
        ),
      )(),
    );
    assert.ok(typeof fetched !== 'string', 'it is answered');
    return fetched;
  }

  async checksOf(...keys: readonly string[]): Promise<readonly KeyCheck[]> {
    const { objects, settled } = await this.read(...keys);
    return keys.map((key, i) => {
      const { version, object } = objects[i] ?? assert.fail('a leader answers for each key');
      return { namespace: 0, key, version: object === null ? Math.max(version, settled) : version };
    });
  }

  intent(id: TransactionId, fields: Partial<Intent>): Intent {
    const { term } = this.leader;
    const checks = fields.checks ?? [];
    return {
      id,
      anchor: 1,
      term: checks.length === 0 ? 0 : term,
      decideByMs: this.nowMs + 5_000,
      checks,
      writes: [],
      ...fields,
    };
  }

  async prepare(id: TransactionId, fields: Partial<Intent>): Promise<Outcome> {
    return outcomeOf(await this.send('%TXPREPARE', encode(INTENT, this.intent(id, fields)))());
  }

  async commit(
    id: TransactionId,
    fields: Partial<Intent>,
    more: {
      readonly participants?: readonly number[];
      readonly timestampMin?: number;
      readonly settled?: readonly TransactionId[];
    } = {},
  ): Promise<Outcome> {
    const { participants = [2], timestampMin = 0, settled = [] } = more;
    const payload = encode(COMMIT_REQUEST, { participants, timestampMin, settled, intent: this.intent(id, fields) });
    return outcomeOf(await this.send('%TXCOMMIT', payload)());
  }

  async status(id: TransactionId, decideByMs = this.nowMs): Promise<Outcome> {
    return outcomeOf(await this.send('%TXSTATUS', encode(STATUS_REQUEST, { id, decideByMs }))());
  }

  resolve(id: TransactionId, timestamp: number): Promise<Reply> {
    return this.send('%TXRESOLVE', encode(RESOLVE_REQUEST, { id, timestamp }))();
  }

  release(...ids: readonly TransactionId[]): Promise<Reply> {
    return this.send('%TXRELEASE', encode(TRANSACTION_IDS, ids))();
  }

  check(term: number, checks: readonly KeyCheck[]): () => Promise<Reply> {
    return this.send('%TXCHECK', encode(CHECK_REQUEST, { term, checks }));
  }

  /** Records that transactions have left in the store. */
  get recordCount(): number {
    return this.leader.applier.state.keyCounts[TRANSACTION_NAMESPACE] ?? 0;
  }

  /** Later than everything that the partition has committed. */
  get laterTimestamp(): number {
    return this.leader.applier.state.lastTimestamp + 1_000;
  }
}

export function fetchedOf(reply: Reply): Fetched | string {
  return reply instanceof Uint8Array ? decode(FETCHED, reply) : shown(reply);
}

export function outcomeOf(reply: Reply): Outcome {
  // The recorded answer to a repeated request is already encoded.
  const bytes = typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply;
  assert.ok(bytes instanceof Uint8Array, `${shown(reply)} is no outcome`);
  return decode(OUTCOME, bytes);
}

/** A short form: the items of an array, separated by commas. */
export function shown(reply: Reply): string {
  if (reply instanceof ErrorReply || reply instanceof Status) return reply.text;
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (typeof reply === 'string' || typeof reply === 'number') return String(reply);
  return Array.isArray(reply) ? reply.map(shown).join(',') : JSON.stringify(reply);
}

export function valuesOf(fetched: Fetched | string): readonly (string | null)[] | string {
  if (typeof fetched === 'string') return fetched;
  return fetched.hasObjects
    ? fetched.objects.map(({ object }) => (typeof object?.value === 'string' ? object.value : null))
    : '(taken)';
}

export const put = (key: string, value: string, expiresAtMs = 0): Intent['writes'][number] => ({
  namespace: 0,
  key,
  object: { value, expiresAtMs },
});
export const del = (key: string): Intent['writes'][number] => ({ namespace: 0, key, object: null });

export function lockPayload(id: TransactionId, keys: readonly string[], { isConfirmed = false } = {}): string {
  const named = keys.map((key) => ({ namespace: 0, key, mode: 'write' as const }));
  return encode(LOCK_REQUEST, { id, waits: false, isConfirmed, leaseMs: 1_000, keys: named }).toString('latin1');
}
