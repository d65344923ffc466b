/**
 * Resolves when the promise has settled, whichever way. Only for a promise whose rejection other code receives: this
 * keeps Node.js from reporting it as unhandled in the meantime.
 */
export function whenSettled(promise: Promise<unknown> | null): Promise<void> {
  return promise === null ? Promise.resolve() : promise.then(nothing, nothing);
}

function nothing(): void {
  // The outcome belongs to the promise's owner.
}

/** As `Promise.all`, but it rejects only when none of the work is in flight any more. */
export async function allWhenSettled<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
