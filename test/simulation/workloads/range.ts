/**
 * KAHUNA.RANGE, with or without history. Transactions replace a family of keys, and describe it in one further key, so
 * each page shows whether it is a snapshot. Other writes return their revisions, which are compared with those
 * of the pages. Where the history allows it, an earlier page is read again with ASOF, backwards and in pieces.
 */
import { ErrorReply } from '../../../src/resp/reply.ts';
import { Actor, actors, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const MEMBERS = Array.from({ length: 8 }, (_, i) => `range:member:${i}`);
const DESCRIPTION = 'range:description';
const STAMPS = ['range:a', 'range:n', 'range:z'];
/** Long enough to be stored in pages. */
const LONG_BYTES = 20_000;
const TOLD_MAX = 5;

type Entry = readonly [revision: number, key: string, type: string, value: string | null];
type Page = readonly [revision: number, last: string | null, entries: readonly Entry[]];

export class RangeWorkload implements Workload {
  readonly name = 'range';
  okCount = 0;
  readonly #stage: Stage;
  readonly #stamps: { readonly key: string; readonly revision: number }[] = [];
  readonly #pages: { readonly revision: number; readonly revisions: ReadonlyMap<string, number> }[] = [];
  readonly #broken: string[] = [];
  #acknowledged = 0;
  #ids = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return [
      ...actors(this.#stage, { name: 'range-writer', most: 3 }, async (actor) => {
        while (await actor.think()) await (actor.random.chance(0.5) ? this.#replace(actor) : this.#stamp(actor));
      }),
      ...actors(this.#stage, { name: 'range-reader', most: 2 }, async (actor) => {
        while (await actor.think()) await this.#read(actor);
      }),
    ];
  }

  async #replace(actor: Actor): Promise<void> {
    const { random } = actor;
    const id = `${this.#ids++};`;
    const members = MEMBERS.filter(() => random.chance(0.4)).map((key) => ({
      key,
      value: random.chance(0.3) ? null : id.padEnd(random.chance(0.02) ? LONG_BYTES : 0, id),
    }));
    await actor.exec(
      [
        ['DEL', ...MEMBERS],
        ...members.map(({ key, value }): Request => (value === null ? ['HSET', key, 'id', id] : ['SET', key, value])),
        ['SET', DESCRIPTION, members.map(({ key, value }) => described(key, value)).join()],
      ],
      ['EXEC', DESCRIPTION, id],
    );
  }

  async #stamp(actor: Actor): Promise<void> {
    const key = actor.random.pick(STAMPS);
    const { outcome } = await actor.call('KAHUNA.SET', key, this.#ids++);
    if (outcome.kind !== 'ok' || typeof outcome.reply !== 'number') return;
    this.#stamps.push({ key, revision: outcome.reply });
    this.#acknowledged = Math.max(this.#acknowledged, outcome.reply);
    this.okCount++;
  }

  async #read(actor: Actor): Promise<void> {
    const acknowledged = this.#acknowledged;
    const page = await this.#ask(actor, []);
    // A slow page may end early.
    if (page === null || page[1] !== null) return;
    const [revision, , entries] = page;
    this.#stage.mark('ranges read');
    this.#pages.push({ revision, revisions: new Map(entries.map(([at, key]) => [key, at])) });
    if (revision < acknowledged) this.#broken.push(`the page at ${revision} began after the write at ${acknowledged}`);
    if (entries.some(([at]) => at > revision)) this.#broken.push(`the page at ${revision} has a later version`);
    const found = entries.flatMap(([, key, , value]) => (MEMBERS.includes(key) ? described(key, value) : [])).join();
    const expected = entries.find(([, key]) => key === DESCRIPTION)?.[3] ?? '';
    if (found !== expected) this.#broken.push(`the page at ${revision} has ${found} instead of ${expected}`);
    if (actor.random.chance(0.3) && (await actor.think())) await this.#readAgain(actor, page);
  }

  async #readAgain(actor: Actor, [revision, , entries]: Page): Promise<void> {
    const again: Entry[] = [];
    for (let after: Request | null = []; after !== null;) {
      const page = await this.#ask(actor, ['ASOF', revision, 'REV', 'COUNT', 1 + actor.random.below(5), ...after]);
      if (page === null) return;
      again.push(...page[2]);
      after = page[1] === null ? null : ['AFTER', page[1]];
    }
    this.#stage.mark('ranges read again');
    if (JSON.stringify(again.reverse()) !== JSON.stringify(entries))
      this.#broken.push(`the page at ${revision} differs with ASOF`);
  }

  async #ask(actor: Actor, options: Request): Promise<Page | null> {
    const { outcome } = await actor.call('KAHUNA.RANGE', 'PREFIX', 'range:', 'VALUES', ...options);
    if (outcome.kind !== 'ok') return null;
    if (!(outcome.reply instanceof ErrorReply)) return outcome.reply as unknown as Page;
    const { text } = outcome.reply;
    const isGone = options.includes('ASOF') && text.startsWith('HISTORYGONE');
    const isUnknown = this.#stage.hasLastRelease === true && text.startsWith('ERR unknown command');
    if (!isGone && !isUnknown) this.#broken.push(text);
    return null;
  }

  finish(): Promise<void> {
    return this.#read(new Actor(this.#stage, 'range-final'));
  }

  check(): readonly string[] {
    const gaps = this.#pages.flatMap((page) =>
      this.#stamps
        .filter(({ key, revision }) => revision <= page.revision && revision > (page.revisions.get(key) ?? 0))
        .map(({ key, revision }) => `the page at ${page.revision} lacks ${key} at ${revision}`),
    );
    return [...this.#broken, ...gaps].slice(0, TOLD_MAX).map((text) => `range: ${text}`);
  }
}

function described(key: string, value: string | null): string {
  return value === null ? key : `${key}=${value.slice(0, 8)}..${value.slice(-8)}`;
}
