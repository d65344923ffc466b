/**
 * Guards for the integer arguments of native functions. The engine's C code saturates a number to 32 bits.
 * Redis on x86 converts it to 64 bits, where a value out of range becomes the smallest integer. It uses the result as a
 * position in a string, or cuts it to an `int`. A guard replaces a wide number by a narrow one with the same effect.
 */
import { INT32_MAX } from '../base/bytes.ts';
import type { Lua } from './lua.ts';
import { toInteger32, toInteger64 } from './numbers.ts';
import type { GuardMaker, Sandbox } from './sandbox.ts';

export function guardIntegers(lua: Lua, sandbox: Sandbox): void {
  /** Converts the arguments from `first` to `last`. A negative `last` counts from the end. */
  const converting =
    (convert: (value: number) => number, first: number, last = first): GuardMaker =>
    (native) =>
    (L) => {
      const end = last < 0 ? lua.top(L) + 1 + last : last;
      for (let index = first; index <= end; index++) {
        const value = lua.numberOrZero(L, index);
        if (Math.abs(value) <= INT32_MAX) continue;
        lua.api.lua_pushnumber(L, convert(value));
        lua.api.lua_replace(L, index);
      }
      return native(L);
    };
  sandbox.guard('', { select: converting(toInteger32, 1), unpack: converting(toInteger32, 2, 3) });
  sandbox.guard('math', { ldexp: converting(toInteger32, 2) });
  sandbox.guard('string', {
    byte: converting(toPosition, 2, 3),
    char: converting(toInteger32, 1, -1),
    find: converting(toPosition, 3),
    gsub: converting(toInteger32, 4),
    match: converting(toPosition, 3),
    rep: converting(toInteger32, 2),
    sub: converting(toPosition, 2, 3),
  });
  sandbox.guard('table', {
    concat: converting(toInteger32, 3, 4),
    insert: converting(toInteger32, 2, -2),
    remove: converting(toInteger32, 2),
  });
}

function toPosition(value: number): number {
  return toInteger64(value) > 0 ? INT32_MAX : -INT32_MAX;
}
