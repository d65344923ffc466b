/**
 * A text that all nodes share: the users of the cluster (server/access/), its functions (function-catalog.ts), its
 * members (member-list.ts) and its settings (shared-settings.ts). It is stored in the metadata group: durable on a
 * majority when a change is acknowledged, and the same on every node once that has applied it.
 *
 * Each change names the revision on which it is based, and the leader refuses it if there is a later one. So no change
 * is lost when two clients change users at once.
 *
 * A long value is not always in memory, so the text is stored in pieces that are read at once.
 */
import { assert } from '../../base/assert.ts';
import type { LogIndex } from '../../base/ids.ts';
import type { TimerHandle, Timers } from '../../base/platform.ts';
import { defineCommand } from '../../commands/framework/define.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { ReplicaDamaged } from '../../partition/damage.ts';
import type { RecordReader } from '../../partition/records/record-reader.ts';
import { type ErrorReply, type Reply, ReplyError } from '../../resp/reply.ts';
import { isStringValue, toBytes } from '../../values/string.ts';
import type { Value } from '../../values/value.ts';
import type { TextCatalog } from '../api.ts';
import { mustSucceed, mustText } from '../internal-replies.ts';

/** Scripts are in namespace 0. Holds (cluster/holds.ts) are in this one, too. */
const NAMESPACE = 1;
/** Bytes. */
const PIECE = 64 * 1024;
/** Pause before a node that has just started asks again for the current users, in ms. */
const RETRY_MS = 100;
/** Attempts to change a text while others change it, too. */
const ATTEMPTS_MAX = 100;

const internal = {
  group: 'server',
  since: '0.2.0',
  complexity: 'O(N)',
  args: [],
  arity: -1,
} as const;

const pieceName = (name: string, i: number): string => `${name}/${i}`;

export interface TextSpecs {
  /** The key that holds the revision; those of the pieces begin with it. */
  readonly name: string;
  /** The revision that the change is based on, then the pieces. Answers 1, or 0 if another change came first. */
  readonly replace: DataCommand;
  readonly read: DataCommand;
}

function textSpecs(name: string): TextSpecs {
  return {
    name,
    replace: defineCommand({
      ...internal,
      name: `%${name.toUpperCase()}-REPLACE`,
      summary: `Replaces the ${name}, if they are still at the revision that the change is based on; internal`,
      flags: ['write', 'no_mandatory_keys'],
      run: (view, args): Reply => {
        const base = Number(args.text());
        const head = headOf(view.find(NAMESPACE, name)?.value);
        if (head.revision !== base) return 0;
        let count = 0;
        while (args.remaining > 0) view.put(NAMESPACE, pieceName(name, count++), args.value(), 0);
        for (let i = count; i < head.count; i++) view.remove(NAMESPACE, pieceName(name, i));
        view.put(NAMESPACE, name, `${base + 1} ${count}`, 0);
        return 1;
      },
    }),
    read: defineCommand({
      ...internal,
      name: `%${name.toUpperCase()}-READ`,
      summary: `Returns the revision of the ${name}, and these if they are at another one than named; internal`,
      flags: ['readonly', 'no_mandatory_keys'],
      run: (view, args): Reply => {
        const { revision, count } = headOf(view.find(NAMESPACE, name)?.value);
        if (revision === Number(args.text())) return [revision];
        const pieces = Array.from({ length: count }, (_, i) =>
          bytesOf(view.find(NAMESPACE, pieceName(name, i))?.value),
        );
        return [revision, ...pieces];
      },
    }),
  };
}

export const userSpecs = textSpecs('users');
export const functionSpecs = textSpecs('functions');
/** See member-list.ts. */
export const memberSpecs = textSpecs('members');
export const settingSpecs = textSpecs('settings');
/** See ephemeral/generation.ts. */
export const generationSpecs = textSpecs('generation');
/** See rebalancing/key-relations.ts. */
export const relationSpecs = textSpecs('relations');

export function bytesOf(value: Value | null | undefined): Buffer {
  assert(value !== undefined && value !== null && isStringValue(value), 'a string of the metadata group is missing');
  return toBytes(value);
}

interface Head {
  /** Rises by one with each change; 0 = there was none. */
  readonly revision: number;
  readonly count: number;
}

function headOf(value: Value | null | undefined): Head {
  if (value === undefined) return { revision: 0, count: 0 };
  const [revision = 0, count = 0] = bytesOf(value).toString('latin1').split(' ').map(Number);
  return { revision, count };
}

export interface TextGroup {
  /** Runs an internal command at the leader of the metadata group. */
  call(command: DataCommand, args: readonly Buffer[]): Promise<{ readonly reply: Reply; readonly index: LogIndex }>;
  /** Resolves when every connected node has applied the index. */
  appliedEverywhere(index: LogIndex): Promise<void>;
  readonly timers: Timers;
}

/**
 * Replaces the text with the result of `next`, which is called again whenever another change comes first. It returns
 * null if nothing is to change, which counts only if this node had the latest text. Rejects with ReplyError.
 */
export async function changeText(
  shared: Pick<TextCatalog, 'revision' | 'refresh' | 'replace'>,
  contended: ErrorReply,
  next: () => string | null,
): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { revision } = shared;
    const text = next();
    if (text === null) {
      await shared.refresh();
      if (shared.revision === revision) return;
    } else if (await shared.replace(revision, text)) {
      return;
    }
  }
  throw new ReplyError(contended);
}

export class SharedText implements TextCatalog {
  readonly #specs: TextSpecs;
  readonly #group: TextGroup;
  readonly #reader: RecordReader;
  #revision = 0;
  #text = '';
  #isCurrent = false;
  #isClosed = false;
  #retry: TimerHandle | null = null;
  onChange: () => void = () => undefined;

  constructor(specs: TextSpecs, reader: RecordReader, group: TextGroup) {
    this.#specs = specs;
    this.#reader = reader;
    this.#group = group;
  }

  get revision(): number {
    return this.#revision;
  }

  get text(): string {
    return this.#text;
  }

  /**
   * False until this node knows a state that is at least as recent as its own start. Before that, it might honour
   * permissions that were revoked.
   */
  get isCurrent(): boolean {
    return this.#isCurrent;
  }

  /** Reads this node's own copy, then asks the leader until that answers. */
  start(): void {
    this.applied();
    this.#catchUp();
  }

  /** Resolves when this node knows the current state. Rejects with ReplyError. */
  async refresh(): Promise<void> {
    await this.#refresh();
    this.#isCurrent = true;
  }

  #catchUp(): void {
    const again = (): void => {
      if (this.#isClosed) return;
      this.#retry = this.#group.timers.after(RETRY_MS, () => {
        this.#catchUp();
      });
    };
    this.refresh().then(() => undefined, again);
  }

  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
  }

  /** Called when this node has applied more of the metadata log. */
  applied(): void {
    try {
      const { name } = this.#specs;
      const { revision, count } = headOf(this.#reader.readKey(NAMESPACE, name)?.value);
      if (revision <= this.#revision) return;
      const pieces = Array.from({ length: count }, (_, i) =>
        bytesOf(this.#reader.readKey(NAMESPACE, pieceName(name, i))?.value),
      );
      this.adopt(revision, Buffer.concat(pieces).toString('latin1'));
    } catch (error) {
      // The reader has reported it, and the data will be replaced.
      if (!(error instanceof ReplicaDamaged)) throw error;
    }
  }

  /** Adopts a committed revision if it is newer. Another node may have sent it. */
  adopt(revision: number, text: string): void {
    if (revision <= this.#revision) return;
    this.#revision = revision;
    this.#text = text;
    this.onChange();
  }

  async replace(revision: number, text: string): Promise<boolean> {
    const bytes = Buffer.from(text, 'latin1');
    const pieces: Buffer[] = [];
    for (let at = 0; at < bytes.length; at += PIECE) pieces.push(bytes.subarray(at, at + PIECE));
    const { reply, index } = await this.#group.call(this.#specs.replace, [Buffer.from(String(revision)), ...pieces]);
    if (mustSucceed(reply) !== 1) {
      await this.#refresh();
      return false;
    }
    this.adopt(revision + 1, text);
    await this.#group.appliedEverywhere(index);
    return true;
  }

  async #refresh(): Promise<void> {
    const { reply } = await this.#group.call(this.#specs.read, [Buffer.from(String(this.#revision))]);
    mustSucceed(reply);
    assert(Array.isArray(reply), 'a shared text comes as a list');
    const [revision, ...pieces] = reply as readonly Reply[];
    this.adopt(Number(revision), pieces.map(mustText).join(''));
  }
}
