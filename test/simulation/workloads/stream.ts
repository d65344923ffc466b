/**
 * Two streams, in any partitions, with a consumer group each: some clients add entries, others wait for new ones in both
 * and acknowledge most of them. Each entry is delivered as new once and acknowledged once, and until then it is pending.
 *
 * Producers repeat an idempotent XADD whose answer is lost, which must not add a second entry.
 * Consumers also release entries, claim idle ones, and delete what they acknowledge.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

const STREAMS = ['stream:jobs', 'stream:more'];
const GROUP = 'workers';
const COUNT_MAX = 5;
/** Longest wait, ms. */
const WAIT_MAX_MS = 500;
const ACKNOWLEDGE_CHANCE = 0.8;
/** The chance that a request uses a command or an option of Redis 8. */
const NEWER_CHANCE = 0.4;
const MIN_IDLE_MAX_MS = 2_000;
/** Well below the 100 s for which a stream remembers an idempotent id. */
const REPEAT_MAX_MS = 30_000;

/** The last two come only with CLAIM. */
type Entry = readonly [id: Reply, texts: readonly Reply[], idleMs?: number, deliveries?: number];
type Delivery = readonly (readonly [stream: string, entries: readonly Entry[]])[];

/** A stream as the workload's end has found it. */
interface Found {
  readonly stream: string;
  readonly entries: readonly Entry[];
  readonly pending: ReadonlySet<string>;
}

export class StreamWorkload implements Workload {
  readonly name = 'stream';
  okCount = 0;
  readonly #stage: Stage;
  readonly #broken: string[] = [];
  /** Texts of entries that were certainly added. */
  readonly #added = new Set<string>();
  /** Ids behind the name of their stream, here and below. */
  readonly #delivered = new Set<string>();
  readonly #acknowledged = new Set<string>();
  /** Sent in a request whose answer is lost. */
  readonly #perhapsAcknowledged = new Set<string>();
  /** How often an acknowledgement was sent. */
  readonly #attempts = new Map<string, number>();
  /** Texts of entries that XACKDEL may have deleted. */
  readonly #perhapsDeleted = new Set<string>();
  #found: readonly Found[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    let count = 0;
    return actors(this.#stage, { name: 'stream' }, (actor) =>
      count++ % 2 === 0 ? this.#produce(actor) : this.#consume(actor),
    );
  }

  async #produce(actor: Actor): Promise<void> {
    for (let next = 1; await actor.think(); next++) {
      const text = `${actor.name}:${next}`;
      const stream = actor.random.pick(STREAMS);
      const isAdded = actor.random.chance(NEWER_CHANCE)
        ? await this.#addRepeatedly(actor, stream, text)
        : (await actor.call('XADD', stream, '*', 'job', text)).outcome.kind === 'ok';
      if (!isAdded) continue;
      this.okCount++;
      this.#added.add(text);
    }
  }

  /** Sends the same idempotent XADD up to three times, until it has two answers. */
  async #addRepeatedly(actor: Actor, stream: string, text: string): Promise<boolean> {
    const option = actor.random.chance(0.5) ? ['IDMP', actor.name, text] : ['IDMPAUTO', actor.name];
    const untilMs = actor.nowMs + REPEAT_MAX_MS;
    const ids: string[] = [];
    for (let left = 3; left > 0 && ids.length < 2 && actor.nowMs < untilMs; left--) {
      const { outcome } = await actor.call('XADD', stream, ...option, '*', 'job', text);
      if (outcome.kind === 'ok') ids.push(String(outcome.reply));
    }
    if (new Set(ids).size > 1) this.#broken.push(`stream: ${text} got the ids ${ids.join(' and ')}`);
    return ids.length > 0;
  }

  async #consume(actor: Actor): Promise<void> {
    for (const stream of STREAMS) await actor.setUp('XGROUP', 'CREATE', stream, GROUP, 0, 'MKSTREAM');
    while (await actor.think()) {
      const [count, waitMs] = [1 + actor.random.below(COUNT_MAX), 1 + actor.random.below(WAIT_MAX_MS)];
      const reader = ['GROUP', GROUP, actor.name, 'COUNT', count, 'BLOCK', waitMs] as const;
      const minIdleMs = actor.random.below(MIN_IDLE_MAX_MS);
      const claim = actor.random.chance(NEWER_CHANCE) ? ['CLAIM', minIdleMs] : [];
      const settled = new Set(claim.length === 0 ? [] : this.#acknowledged);
      const { outcome } = await actor.call('XREADGROUP', ...reader, ...claim, 'STREAMS', ...STREAMS, '>', '>');
      if (outcome.kind !== 'ok' || !Array.isArray(outcome.reply)) continue;
      this.okCount++;
      for (const [stream, entries] of outcome.reply as Delivery) {
        for (const entry of entries) {
          const [id, , idleMs = 0, deliveries = 0] = entry;
          const name = `${stream} ${String(id)}`;
          if (deliveries === 0 && this.#delivered.has(name)) this.#broken.push(`stream: ${name} was delivered twice`);
          if (deliveries === 0) this.#delivered.add(name);
          else if (settled.has(name)) this.#broken.push(`stream: ${name} was claimed, and was acknowledged`);
          else if (idleMs < minIdleMs) this.#broken.push(`stream: ${name} was claimed after ${idleMs} ms`);
          await this.#take(actor, stream, entry);
        }
      }
    }
  }

  async #take(actor: Actor, stream: string, [id, [, text]]: Entry): Promise<void> {
    const name = `${stream} ${String(id)}`;
    const isNewer = actor.random.chance(NEWER_CHANCE);
    if (!actor.random.chance(ACKNOWLEDGE_CHANCE)) {
      if (isNewer) await actor.call('XNACK', stream, GROUP, 'FAIL', 'IDS', 1, String(id));
      return;
    }
    this.#attempts.set(name, (this.#attempts.get(name) ?? 0) + 1);
    if (isNewer) this.#perhapsDeleted.add(String(text));
    const { outcome } = isNewer
      ? await actor.call('XACKDEL', stream, GROUP, 'ACKED', 'IDS', 1, String(id))
      : await actor.call('XACK', stream, GROUP, String(id));
    if (outcome.kind === 'unknown') this.#perhapsAcknowledged.add(name);
    if (outcome.kind !== 'ok') return;
    if (String(outcome.reply) !== '1') {
      // A consumer that has claimed it may have been faster.
      if (this.#attempts.get(name) === 1) this.#broken.push(`stream: ${name} was delivered, and is not pending`);
    } else if (this.#acknowledged.has(name)) this.#broken.push(`stream: ${name} was acknowledged twice`);
    else this.#acknowledged.add(name);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'stream-final');
    const found: Found[] = [];
    for (const stream of STREAMS) {
      await mustRead(actor, 'XGROUP', 'CREATE', stream, GROUP, 0, 'MKSTREAM');
      const entries = (await mustRead(actor, 'XRANGE', stream, '-', '+')).reply as readonly Entry[];
      const { reply } = await mustRead(actor, 'XPENDING', stream, GROUP, '-', '+', 1_000_000);
      const pending = new Set((reply as readonly (readonly Reply[])[]).map(([id]) => `${stream} ${String(id)}`));
      found.push({ stream, entries, pending });
      await this.#claimAll(actor, stream, pending);
    }
    this.#found = found;
  }

  /** The order of deliveries must lead to every pending entry. */
  async #claimAll(actor: Actor, stream: string, pending: ReadonlySet<string>): Promise<void> {
    const { outcome } = await actor.call('XREADGROUP', 'GROUP', GROUP, actor.name, 'CLAIM', 0, 'STREAMS', stream, '>');
    if (outcome.kind !== 'ok') return;
    const entries = Array.isArray(outcome.reply) ? ((outcome.reply as Delivery)[0]?.[1] ?? []) : [];
    const claimed = new Set(entries.map(([id]) => `${stream} ${String(id)}`));
    for (const name of pending) if (!claimed.has(name)) this.#broken.push(`stream: ${name} cannot be claimed`);
  }

  check(): readonly string[] {
    const broken = [...this.#broken];
    const texts = this.#found.flatMap(({ entries }) => entries.map(([, [, text]]) => String(text)));
    if (new Set(texts).size < texts.length) broken.push('stream: an entry was added twice');
    const lost = [...this.#added].filter((text) => !texts.includes(text) && !this.#perhapsDeleted.has(text));
    if (lost.length > 0) broken.push(`stream: these entries are lost: ${lost.join(' ')}`);
    return [...broken, ...this.#found.flatMap((one) => this.#undelivered(one))];
  }

  #undelivered({ stream, entries, pending }: Found): readonly string[] {
    const broken: string[] = [];
    const names = entries.map(([id]) => `${stream} ${String(id)}`);
    const last = names.findLastIndex((name) => this.#delivered.has(name) || pending.has(name));
    for (const name of names.slice(0, last + 1)) {
      const isAcknowledged = this.#acknowledged.has(name);
      if (isAcknowledged && pending.has(name)) broken.push(`stream: ${name} is pending, and was acknowledged`);
      if (!isAcknowledged && !pending.has(name) && !this.#perhapsAcknowledged.has(name)) {
        broken.push(`stream: ${name} was passed over`);
      }
    }
    return broken;
  }
}
