/**
 * Plays a scene on one server. Nothing here sleeps: a request counts as waiting when CLIENT LIST shows it as blocked, a
 * script as busy when PING says so, and invalidations as complete when that of a later write has arrived.
 */
import { randomUUID } from 'node:crypto';

import { RespClient } from '../../../harness/client.ts';
import type { Deployment } from '../../../harness/deployment.ts';
import { itemsOf, printable, textOf } from '../../../harness/resp.ts';
import { waitFor, within } from '../../../harness/wait.ts';
import { EVERYBODY, type SceneKind, type Step, TAGS, type Who } from './scene.ts';

const ANSWER_MS = 30_000;
const NODES: Readonly<Record<Who, number>> = { a: 0, b: 0, c: 1, d: 2 };
const MARKS = TAGS.map((tag) => `${tag}mark`);
const SHOWN_BYTES_MAX = 100_000;

interface Actor {
  readonly client: RespClient;
  readonly id: string;
  /** Another connection to the same node. */
  readonly observer: RespClient;
  /** The request whose reply was not reported yet. */
  open: { readonly step: Step; readonly answered: Promise<unknown>; reply: string | null } | null;
}

/** What a step has led to. */
interface Outcome {
  readonly answered: ReadonlySet<Who>;
  readonly text: string;
}

export class Stage {
  readonly #actors = new Map<Who, Actor>();
  readonly #observers: RespClient[] = [];
  readonly #restores: (() => Promise<unknown>)[] = [];
  /** Tracks the marks, on the node of `a` and `b`. */
  #listener: RespClient | null = null;
  #isInMulti = false;
  readonly #notes: string[] = [];

  static async open({ endpoints }: Deployment, kind: SceneKind): Promise<Stage> {
    const stage = new Stage();
    for (const endpoint of endpoints) stage.#observers.push(await RespClient.connect(endpoint));
    for (const who of EVERYBODY) {
      const node = NODES[who] % endpoints.length;
      const client = await RespClient.connect(at(endpoints, node));
      const id = textOf(await client.must('CLIENT', 'ID')) ?? '';
      stage.#actors.set(who, { client, id, observer: at(stage.#observers, node), open: null });
    }
    await at(stage.#observers, 0).must('FLUSHALL');
    for (const [name, value] of Object.entries(kind.settings ?? {})) await stage.#set(name, value);
    if (kind.isTracking === true) {
      stage.#listener = await RespClient.connect({ ...at(endpoints, 0), protocol: 3 });
      await stage.#listener.must('CLIENT', 'TRACKING', 'ON', 'BCAST', ...MARKS.flatMap((mark) => ['PREFIX', mark]));
    }
    return stage;
  }

  async #set(name: string, value: string): Promise<void> {
    for (const observer of this.#observers) {
      const before = textOf(at(itemsOf(await observer.must('CONFIG', 'GET', name)), 1)) ?? '';
      this.#restores.push(() => observer.must('CONFIG', 'SET', name, before));
      await observer.must('CONFIG', 'SET', name, value);
    }
  }

  isWaiting(who: Who): boolean {
    return this.#actors.get(who)?.open !== null;
  }

  /** `expected`: the connections that Redis has answered after this step; null if this is Redis. */
  async play(step: Step, expected: ReadonlySet<Who> | null): Promise<Outcome> {
    const actor = this.#actors.get(step.who);
    if (actor === undefined) throw new Error(`there is no connection ${step.who}`);
    const { until } = step;
    if (until !== undefined) {
      const matches = async (): Promise<boolean> => until.test(printable((await actor.client.frame(step.argv)).raw));
      // If it never does, the reply below differs.
      await waitFor({ what: step.argv.join(' '), timeoutMs: ANSWER_MS, everyMs: 5 }, matches).catch(() => null);
    }
    const isWrapped = step.isOnce === true && expected !== null;
    this.#send(actor, isWrapped ? { ...step, argv: ['KAHUNA.ONCE', randomUUID(), ...step.argv] } : step);
    await this.#settle(actor, expected?.has(step.who) ?? step.timing === undefined);
    const isKill = step.argv[1] === 'KILL' && actor.open?.reply?.startsWith('+OK') === true;
    const lines: string[] = [];
    const answered = new Set<Who>();
    for (const [who, other] of this.#actors) {
      const { open } = other;
      if (open === null) continue;
      if (other !== actor) await this.#settle(other, expected?.has(who) ?? isKill);
      lines.push(`${who}: ${open.reply ?? 'waits'}`);
      if (open.reply === null) continue;
      answered.add(who);
      other.open = null;
    }
    if (this.#listener !== null) lines.push(...(await this.#invalidations(this.#listener, step)));
    return { answered, text: lines.join(' | ') };
  }

  #send(actor: Actor, step: Step): void {
    const argv = step.argv.map((word) => word.replace(/^<([a-d])>$/, (_, who: Who) => this.#actors.get(who)?.id ?? ''));
    const { compared = (reply: string): string => reply } = step;
    const answered = actor.client.frame(argv).then(
      ({ raw }) => (open.reply = compared(printable(raw, SHOWN_BYTES_MAX), this.#notes)),
      () => (open.reply = 'closed'),
    );
    const open: NonNullable<Actor['open']> = { step, answered, reply: null };
    actor.open = open;
  }

  /** Resolves when the request is answered or known to wait. One that is overdue is reported as waiting. */
  async #settle({ open, observer, id }: Actor, isDue: boolean): Promise<void> {
    if (open === null) return;
    if (isDue) {
      await within('a reply', ANSWER_MS, open.answered).catch(() => null);
      return;
    }
    const isWaiting = async (): Promise<boolean> =>
      open.step.timing === 'runs long'
        ? (await observer.call('PING')).type === 'error'
        : / flags=\w*b/.test(textOf(await observer.must('CLIENT', 'LIST', 'ID', id)) ?? '');
    const what = `${open.step.argv.join(' ')} is answered or waits`;
    await waitFor({ what, timeoutMs: ANSWER_MS, everyMs: 1 }, async () => open.reply !== null || (await isWaiting()));
    // A node shows a client as blocked while the request is on its way. This read arrives at the leader after it.
    if (open.step.timing === 'may wait') await observer.must('EXISTS', at(MARKS, 0));
  }

  /** Each partition reports its changes in order, so the invalidation of a mark comes after those of the step. */
  async #invalidations(listener: RespClient, { argv }: Step): Promise<readonly string[]> {
    const observer = at(this.#observers, 0);
    // A transaction across partitions is answered before all have applied it. A read of its keys waits for that.
    await observer.must('EXISTS', ...MARKS, ...argv.filter((word) => word.startsWith('{')));
    await observer.pipeline(MARKS.map((mark) => ['SET', mark, '1']));
    const hasHeard = (mark: string): boolean => listener.unsolicited.some(({ raw }) => raw.includes(mark));
    await waitFor({ what: 'the invalidation of the marks', timeoutMs: ANSWER_MS, everyMs: 1 }, async () => {
      await listener.must('PING');
      return MARKS.every(hasHeard);
    });
    listener.unsolicited.length = 0;
    const { client } = at([...this.#actors.values()], 0);
    // A further command would join the transaction, so invalidations are collected after EXEC.
    if (argv[0] === 'MULTI') this.#isInMulti = true;
    if (argv[0] === 'EXEC') this.#isInMulti = false;
    if (this.#isInMulti) return [];
    // CLIENT CACHING still holds after another subcommand of CLIENT.
    await client.must('CLIENT', 'ID');
    const keys = client.unsolicited.splice(0).flatMap(({ value }) => {
      const names = at(itemsOf(value), 1);
      return names.type === 'null' ? ['everything'] : itemsOf(names).map(textOf);
    });
    return [`invalidated: ${[...new Set(keys)].sort().join(' ')}`];
  }

  /** Differs after a partition has changed its leader, which invalidates keys and ends waits by design. */
  async terms(): Promise<string> {
    const texts = await Promise.all(this.#observers.map((observer) => observer.call('INFO', 'kahuna')));
    return texts.flatMap((text) => textOf(text)?.match(/leader=\d+,term=\d+/g) ?? []).join();
  }

  /** Leaves the server as it was, also after a scene that has ended early. */
  async close(): Promise<void> {
    for (const { client } of this.#actors.values()) client.close();
    this.#listener?.close();
    for (const observer of this.#observers) {
      await waitFor({ what: 'the end of a busy script', timeoutMs: ANSWER_MS, everyMs: 1 }, async () => {
        if ((await observer.call('PING')).type !== 'error') return true;
        for (const kind of ['SCRIPT', 'FUNCTION']) await observer.call(kind, 'KILL');
        return false;
      });
      await observer.must('CLIENT', 'UNPAUSE');
    }
    for (const restore of this.#restores) await restore();
    for (const observer of this.#observers) observer.close();
  }
}

function at<T>(items: readonly T[], index: number): T {
  const item = items[index];
  if (item === undefined) throw new Error(`there is no item ${index}`);
  return item;
}
