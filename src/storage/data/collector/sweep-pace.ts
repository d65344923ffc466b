/**
 * Decides when the collector (garbage.ts) sweeps the whole store for versions that its lists have forgotten.
 *
 * Problem. The floor advances all the time, so a sweep would be due again as soon as the last one has ended, and a node
 * with few changes would read all its records without a pause.
 *
 * Idea. The next sweep waits until enough versions have been superseded to pay for the last one, or until all forgotten
 * versions are garbage, so that it is the final one.
 */
import type { Timestamp } from '../../../base/ids.ts';

/** Each superseded version pays for this many steps of a sweep. */
const STEPS_PER_VERSION = 16;
/** A sweep of this many steps is too short to be worth delaying. */
const FREE_STEPS = 1_000;

export class SweepPace {
  /** The steps of the last sweep that are not paid for. */
  #owedSteps = 0;

  superseded(): void {
    this.#owedSteps -= STEPS_PER_VERSION;
  }

  sweepBegins(): void {
    this.#owedSteps = 0;
  }

  sweepTook(steps: number): void {
    this.#owedSteps += steps;
  }

  /** The forgotten versions become garbage between `from` and `upTo`; 0 and 0: there are none. */
  isDue(floor: Timestamp, from: Timestamp, upTo: Timestamp): boolean {
    return upTo > 0 && floor >= from && (floor >= upTo || this.#owedSteps <= FREE_STEPS);
  }
}
