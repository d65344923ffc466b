/**
 * Node.js defines some globals as accessors, so V8 calls a function at each use, even in optimized code. It treats a
 * data property that is never assigned as a constant. Every request uses these globals several times.
 */
export function makeGlobalsPlain(): void {
  for (const name of ['Buffer', 'performance'] as const) {
    Object.defineProperty(globalThis, name, { value: globalThis[name], writable: true, configurable: true });
  }
}
