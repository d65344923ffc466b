/**
 * Commands that may take long run in steps. Between two steps the evaluation may pause, if its view requests it, and
 * continue in a later tick of the event loop: the command then throws `Unfinished`, and its evaluator takes the further
 * steps (partition/leader/request-runner.ts, txn/evaluation/evaluate.ts).
 *
 * No other evaluation uses the view before the last step. But keys may leave memory during a pause: each step looks up
 * its keys itself.
 */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Args } from './args.ts';
import type { View } from './view.ts';

/** Ends with the reply. An evaluator that takes no further steps calls `return`. */
export interface Steps extends Iterator<undefined, Reply, undefined> {
  [Symbol.iterator](): Steps;
  next(): IteratorResult<undefined, Reply>;
  return(reply: Reply): IteratorResult<undefined, Reply>;
}

/**
 * Thrown through command code by `takeSteps`; only the evaluator may catch it. The steps taken so far stay in force.
 */
export class Unfinished {
  readonly steps: Steps;
  constructor(steps: Steps) {
    this.steps = steps;
  }
}

/** Takes steps until there is a reply. Throws Unfinished if the view wants a pause before that. */
export function takeSteps(view: Pick<View, 'isPauseDue'>, steps: Steps): Reply {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (view.isPauseDue) throw new Unfinished(steps);
  }
}

/** Arguments per step; a command with many arguments may pause between steps. */
const ARGUMENTS_PER_STEP = 32;

/** Calls `take`, which reads one argument or more, until all are read; then `end` makes the reply. */
export function takeArguments(view: View, args: Args, take: () => void, end: () => Reply): Reply {
  for (let i = 0; i < ARGUMENTS_PER_STEP && args.remaining > 0; i++) take();
  return args.remaining === 0 ? end() : takeSteps(view, argumentSteps(args, take, end));
}

function* argumentSteps(args: Args, take: () => void, end: () => Reply): InSteps<Reply> {
  while (args.remaining > 0) {
    yield;
    for (let i = 0; i < ARGUMENTS_PER_STEP && args.remaining > 0; i++) take();
  }
  return end();
}

/** Calls `take` with each number from 0 up to, not including, `count`; then `end` makes the reply. */
export function takeEach(view: View, count: number, take: (i: number) => void, end: () => Reply): Reply {
  if (count > ELEMENTS_PER_STEP) return takeSteps(view, eachSteps(count, take, end));
  for (let i = 0; i < count; i++) take(i);
  return end();
}

function* eachSteps(count: number, take: (i: number) => void, end: () => Reply): InSteps<Reply> {
  yield* eachInSteps(count, take);
  return end();
}

/** The same as a part of longer work. */
export function* eachInSteps(count: number, take: (i: number) => void): InSteps<void> {
  for (let i = 0; i < count; i++) {
    if (i > 0 && i % ELEMENTS_PER_STEP === 0) yield;
    take(i);
  }
}
