/**
 * Backlogs that are mostly not in memory. One client changes a long list near its ends, leaving gaps, and compares each
 * reply with an array. Another moves pending entries of a stream between consumers, and compares the entries of one
 * consumer with those of the whole group. After a request with an unknown outcome, a client continues with a new key.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

/** More than stay in the record of the key. */
const LENGTH = 200;
/** Changes reach this far from an end. */
const REACH = 50;
const CONSUMERS = ['a', 'ab', 'b'];
const PAUSE_MS = 50;

export class BacklogWorkload implements Workload {
  readonly name = 'backlog';
  okCount = 0;
  readonly #stage: Stage;
  readonly #broken: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return [
      this.#useLists(new Actor(this.#stage, 'backlog-list')),
      this.#useStreams(new Actor(this.#stage, 'backlog-stream')),
    ];
  }

  async #useLists(actor: Actor): Promise<void> {
    for (let round = 0; await actor.think(); round++) {
      const key = `backlog:list:${round}`;
      const twin = Array.from({ length: LENGTH }, (_, i) => `e${i}`);
      let { outcome } = await actor.call('RPUSH', key, ...twin);
      for (let step = 0; outcome.kind === 'ok' && twin.length > REACH && (await actor.think()); step++) {
        const [request, expected] = changeList(actor.random, key, twin, `new${step}`);
        ({ outcome } = await actor.call(...request));
        if (outcome.kind === 'ok') this.#compare(request.join(' '), outcome.reply, expected);
        await actor.stage.sleep(PAUSE_MS);
      }
      await actor.stage.sleep(10 * PAUSE_MS);
    }
  }

  async #useStreams(actor: Actor): Promise<void> {
    const { random } = actor;
    for (let round = 0; await actor.think(); round++) {
      const key = `backlog:stream:${round}`;
      const ids = Array.from({ length: LENGTH / 2 }, (_, i) => `${i + 1}-0`);
      let { outcome } = await actor.exec([
        ...ids.map((id): Request => ['XADD', key, id, 'f', 'v']),
        ['XGROUP', 'CREATE', key, 'g', 0],
        ['XREADGROUP', 'GROUP', 'g', 'a', 'STREAMS', key, '>'],
      ]);
      while (outcome.kind === 'ok' && (await actor.think())) {
        const consumer = random.pick(CONSUMERS);
        ({ outcome } = await actor.exec([
          ['XPENDING', key, 'g', '-', '+', LENGTH, consumer],
          ['XPENDING', key, 'g', '-', '+', LENGTH],
          ['XPENDING', key, 'g'],
          ['XCLAIM', key, 'g', consumer, 0, random.pick(ids), 'FORCE'],
          ['XACK', key, 'g', random.pick(ids)],
        ]));
        if (outcome.kind !== 'ok') break;
        const [own = [], all = [], summary = []] = outcome.reply as readonly (readonly (readonly Reply[])[])[];
        const expected = all.filter(([, owner]) => String(owner) === consumer);
        this.#compare(`XPENDING ${key} of ${consumer}`, own, expected);
        const counts = CONSUMERS.map((name) => [name, all.filter(([, owner]) => String(owner) === name).length]);
        this.#compare(
          `XPENDING ${key}`,
          [summary[0] ?? null, summary[3] ?? null],
          [all.length, counts.filter(([, count]) => count !== 0)],
        );
        await actor.stage.sleep(2 * PAUSE_MS);
      }
      await actor.stage.sleep(10 * PAUSE_MS);
    }
  }

  #compare(request: string, reply: Reply, expected: Reply): void {
    this.okCount++;
    if (String(reply) !== String(expected))
      this.#broken.push(`backlog: ${request} returned ${String(reply)} instead of ${String(expected)}`);
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    return this.#broken;
  }
}

/** Makes a random change to the array, and returns the request that does the same, and its reply. */
function changeList(random: Actor['random'], key: string, twin: string[], fresh: string): readonly [Request, Reply] {
  const isLeft = random.chance(0.5);
  const at = isLeft ? random.below(REACH) : twin.length - 1 - random.below(REACH);
  const value = twin[at] ?? '';
  switch (random.below(5)) {
    case 0:
      return [['LREM', key, isLeft ? 1 : -1, value], twin.splice(at, 1).length];
    case 1:
      twin.splice(at, 0, fresh);
      return [['LINSERT', key, 'BEFORE', value, fresh], twin.length];
    case 2:
      return isLeft ? [['LPUSH', key, fresh], twin.unshift(fresh)] : [['RPUSH', key, fresh], twin.push(fresh)];
    case 3:
      return isLeft ? [['LPOP', key, 2], twin.splice(0, 2)] : [['RPOP', key, 2], twin.splice(-2).reverse()];
    default:
      return [['LINDEX', key, at], value];
  }
}
