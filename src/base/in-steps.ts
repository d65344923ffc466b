/** Long work that may pause after each step, and ends with a result. */
export type InSteps<T> = Generator<undefined, T, undefined>;

/** Elements of a collection that a step looks at. The clock is read after each step, so it must do more than that. */
export const ELEMENTS_PER_STEP = 500;
/** The same for elements that are parsed or stored, such as the entries of a stream. */
export const ENTRIES_PER_STEP = 100;

/** Takes all steps without a pause. */
export function atOnce<T>(steps: InSteps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
