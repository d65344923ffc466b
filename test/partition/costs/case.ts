/** The description of a case of the test of costs (costs.slow.test.ts). Each group of commands has a file of cases. */

/**
 * Where the data is when the request arrives.
 * - 'in memory': the leader has written it, and has unloaded nothing.
 * - 'on disk': the request is the first one of a new leader, as after a restart.
 * - 'larger than maxmemory': a quarter of the data fits, and the leader has served the same request before.
 */
export const PLACES = ['in memory', 'on disk', 'larger than maxmemory'] as const;
export type Place = (typeof PLACES)[number];

/** The words of a request, or one text with spaces between them. */
export type Request = string | readonly string[];

/** Data of a given size. All cases that name it share it, so each should leave it about as it was. */
export interface Fixture {
  readonly name: string;
  readonly build: (size: number) => readonly Request[];
  /** The node has a `version-retention`. */
  readonly retainsVersions?: true;
}

/** A known deviation from the stated complexity. "Costs" in docs/reference/limits.md must name the command. */
export interface Exception {
  readonly places: readonly Place[];
  readonly reason: string;
}

export interface Case {
  readonly fixture: Fixture;
  /** In all requests of a case, `$middle` stands for half the size, and `$run` for a number that is new each time. */
  readonly request: string;
  /** Requests that are sent before and after each run. They are not counted. */
  readonly before?: readonly Request[];
  readonly after?: readonly Request[];
  /** The time that passes after `before`. */
  readonly waitMs?: number;
  /** Default: anything but an error, nil, zero or an empty array, with which a mistaken case would prove nothing. */
  readonly reply?: RegExp;
  /** The request destroys the data, which is built again. That is slow. */
  readonly isDestructive?: true;
  /** The case is measured only in memory, because elsewhere the stated complexity depends on the size. */
  readonly isInMemoryOnly?: true;
  readonly exception?: Exception;
}

export interface CaseGroup {
  readonly cases: readonly Case[];
  /** Commands that need no case, because their stated complexity depends on the size of the key or the database. */
  readonly dependOnSize: readonly string[];
}

/** Cases on one fixture. A text is a case with nothing but a request. */
export function casesOn(fixture: Fixture, cases: readonly (string | Omit<Case, 'fixture'>)[]): readonly Case[] {
  return cases.map((one) => (typeof one === 'string' ? { fixture, request: one } : { fixture, ...one }));
}

/** Cases that have the same exception. */
export function except(exception: Exception, cases: readonly Case[]): readonly Case[] {
  return cases.map((one) => ({ ...one, exception }));
}

const ELEMENTS_PER_REQUEST = 1_000;

/** Requests that begin with `head`, and together have the words of `size` elements. */
export function filling(head: string, size: number, wordsOf: (i: number) => readonly string[]): readonly Request[] {
  const requests: string[][] = [];
  for (let i = 0; i < size; i++) {
    if (i % ELEMENTS_PER_REQUEST === 0) requests.push(head.split(' '));
    requests.at(-1)?.push(...wordsOf(i));
  }
  return requests;
}
