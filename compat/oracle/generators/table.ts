/**
 * The generator's table, one spec per command: its arguments, and its frequency.
 */
import type { Words } from './arguments.ts';

export interface CommandGenerator {
  readonly name: string;
  readonly weight: number;
  /** The arguments behind the name. */
  readonly args: Words;
}
