/** A scene is a generated sequence of requests by several connections, some of which wait while others go on. */
import type { SeededRandom } from '../../../harness/random.ts';

/** The connections `a` and `b` are on the same node. In a cluster, `c` and `d` are on the other two. */
export type Who = 'a' | 'b' | 'c' | 'd';
export const EVERYBODY: readonly Who[] = ['a', 'b', 'c', 'd'];
export const ONE_PER_NODE: readonly Who[] = ['b', 'c', 'd'];

/** In a cluster with several partitions, these hash tags are in different ones. */
export const TAGS = ['{a}', '{b}'] as const;

export interface Step {
  /** The step is left out if this connection still waits for a reply. */
  readonly who: Who;
  /** `<a>` stands for the id of that connection. */
  readonly argv: readonly string[];
  /**
   * By default, a request is answered at once.
   * - `may wait`: it may block or be paused. Redis shows whether it does.
   * - `runs long`: it is a script that runs until it is killed.
   */
  readonly timing?: 'may wait' | 'runs long';
  /** Reduces the reply to what must be equal. Each server has its own `notes`, which last for the scene. */
  readonly compared?: (reply: string, notes: string[]) => string;
  /** The request is repeated until its reply matches. */
  readonly until?: RegExp;
  /** Kahuna gets the request inside KAHUNA.ONCE, which must make no difference. */
  readonly isOnce?: true;
}

export interface Sample {
  /** As COMMAND has it: `object|encoding`. */
  readonly name: string;
  /** As short as the arity allows. Arguments other than keys are `1`, so many requests fail when they run. */
  readonly argv: readonly string[];
  /** A key that no other sample names. Null if the command has none at a fixed position. */
  readonly key: string | null;
  /** Its flags, and its ACL categories with their `@`. */
  readonly traits: ReadonlySet<string>;
}

export interface SceneKind {
  readonly name: string;
  /** Settings of all nodes during a scene. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The invalidations that the connections get are compared after each step. */
  readonly isTracking?: true;
  /** Scenes in a usual run. */
  readonly count: number;
  /** `samples`: this scene's share of the commands that Redis has. The shares of a run cover them all. */
  generate(random: SeededRandom, samples: readonly Sample[], index: number): readonly Step[];
}

/** Words are separated by blanks. Those in `rest` are taken whole. */
export function step(who: Who, words: string, ...rest: readonly string[]): Step {
  return { who, argv: [...words.split(' '), ...rest] };
}

/** Sets a setting on all nodes. The scene must list it in its `settings`, which restores it. */
export function configured(name: string, value: string): readonly Step[] {
  return ONE_PER_NODE.map((who) => step(who, 'CONFIG SET', name, value));
}

export function mayWait(one: Step): Step {
  return { ...one, timing: 'may wait' };
}

/** Compares only these fields of a section of INFO. */
export function infoStep(who: Who, section: string, fields: readonly string[]): Step {
  const compared = (reply: string): string =>
    fields.map((field) => new RegExp(`${field}:\\d+`).exec(reply)?.[0] ?? `no ${field}`).join(' ');
  return { ...step(who, 'INFO', section), compared };
}

/** A script that makes the call in its arguments, and declares no key. */
export const CALL = 'return redis.pcall(unpack(ARGV))';

export function times<T>(count: number, make: () => readonly T[]): readonly T[] {
  return Array.from({ length: count }, make).flat();
}
