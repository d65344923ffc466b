/**
 * A target of the fuzzer: code that accepts untrusted bytes, and the rules that must hold for any of them.
 */

export interface FuzzTarget {
  /** Also the name of its folder in the corpus. */
  readonly name: string;
  /** The input and the rules, in one line. */
  readonly about: string;
  /** Inputs to start from, beside the corpus: valid ones, so that mutations reach far. */
  readonly seeds: () => readonly Uint8Array[];
  /** Pieces worth inserting: magic numbers, keywords, separators. */
  readonly words?: readonly (string | Uint8Array)[];
  /** Longest input that is made, in bytes; 512 if not given. */
  readonly bytesMax?: number;
  /** Longest time for one input, in ms of real time; 1000 if not given. */
  readonly msMax?: number;
  /** Memory that one input may allocate, in bytes; 96 MiB if not given. */
  readonly memoryBytesMax?: number;
  /**
   * About how many times longer an input takes than one of a simple decoder; 1 if not given. A run that is limited by
   * a count makes that many times fewer inputs.
   */
  readonly cost?: number;
  /** Prepares the state that inputs share. */
  open(): Promise<FuzzSubject> | FuzzSubject;
}

export interface FuzzSubject {
  /** Throws, or rejects, if a rule is broken. Must not depend on the inputs before it. */
  run(input: Buffer): Promise<void> | void;
  close?(): Promise<void> | void;
}

export const DEFAULTS = { cost: 1, bytesMax: 512, msMax: 1_000, memoryBytesMax: 96 * 1024 * 1024 } as const;

/** The number of runs for the inputs that a target starts from, and for its share of `inputs` new ones. */
export function runCountOf(target: FuzzTarget, corpus: readonly Uint8Array[], inputs: number): number {
  return corpus.length + target.seeds().length + Math.ceil(inputs / (target.cost ?? DEFAULTS.cost));
}
