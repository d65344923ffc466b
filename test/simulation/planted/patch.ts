/**
 * Changes code for one run at a time: replaces methods and getters of prototypes, and restores them. The real code is
 * changed, and contains nothing for this purpose.
 */
export type Undo = () => void;

export function method<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  make: (original: T[K]) => T[K],
): Undo {
  const original = prototype[name];
  if (typeof original !== 'function') throw new Error(`${String(name)} is not a method`);
  prototype[name] = make(original);
  return () => {
    prototype[name] = original;
  };
}

export function getter(
  prototype: object,
  name: string,
  make: (original: (this: object) => unknown) => (this: object) => unknown,
): Undo {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name);
  if (descriptor?.get === undefined) throw new Error(`${name} is not a getter`);
  Object.defineProperty(prototype, name, { ...descriptor, get: make(descriptor.get as (this: object) => unknown) });
  return () => {
    Object.defineProperty(prototype, name, descriptor);
  };
}

/** Callbacks around a method: before its body, with its arguments; and right after its promise was fulfilled. */
export interface Watch {
  readonly before?: (...parameters: readonly unknown[]) => void;
  readonly fulfilled?: () => void;
}

/** Watches a method without changing it. If `before` throws, the method is not called. */
export function watched<T extends object>(prototype: T, name: keyof T & string, { before, fulfilled }: Watch): Undo {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name);
  const original: unknown = descriptor?.value;
  if (descriptor === undefined || typeof original !== 'function') throw new Error(`${name} is not a method`);
  const watching = function (this: unknown, ...parameters: unknown[]): unknown {
    before?.(...parameters);
    const result: unknown = Reflect.apply(original, this, parameters);
    // In addition to the caller's own handler, so that the caller's timing does not change.
    if (fulfilled !== undefined && result instanceof Promise) void result.then(fulfilled, () => undefined);
    return result;
  };
  Object.defineProperty(prototype, name, { ...descriptor, value: watching });
  return () => {
    Object.defineProperty(prototype, name, descriptor);
  };
}

export function all(...undos: readonly Undo[]): Undo {
  return () => {
    for (const undo of [...undos].reverse()) undo();
  };
}
