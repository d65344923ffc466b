/** A bug of Kahuna: the state contradicts an assumption of the code. Never caught to continue. */
export class AssertionFailure extends Error {
  override readonly name = 'AssertionFailure';
}

/**
 * Always on, in production too. The message is built before each call. If it contains a number, hot paths throw
 * AssertionFailure themselves, because formatting a new number takes 0.2 µs.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionFailure(message);
}

export function mustExist<T>(value: T | null | undefined, message: string): T {
  if (value === null || value === undefined) throw new AssertionFailure(message);
  return value;
}

/**
 * For handlers that expect operating faults of many kinds. Rethrows what only a bug causes: a failed assertion, or an
 * error of the JavaScript engine. Node.js also reports bad input as a TypeError, but gives those a code.
 */
export function rethrowIfBug(error: unknown): void {
  if (error instanceof AssertionFailure || error instanceof ReferenceError) throw error;
  if (error instanceof TypeError && !('code' in error)) throw error;
}

/** Ends an exhaustive `switch`: the compiler reports a missing case. */
export function unreachable(value: never): never {
  throw new AssertionFailure(`unreachable: ${String(value)}`);
}
