/**
 * Guards for the functions of the table library that pass many positions in one native call, which cannot be
 * interrupted. They are charged for those positions. With a negative position or a sparse table, a call can pass
 * billions although the table is small, so it is refused if it would pass more than the heap can hold.
 */
import type { Budget } from './budget.ts';
import { type Lua, TYPE, VALUE_BYTES } from './lua.ts';
import type { GuardMaker } from './sandbox.ts';
import type { LuaState } from './wasm.ts';

/** Array items that are moved for one unit of work. */
const ITEMS_PER_UNIT = 4;

export function tableGuards(lua: Lua, budget: Budget): Readonly<Record<string, GuardMaker>> {
  const positionsMax = Math.floor(budget.memoryBytesMax / VALUE_BYTES);
  const passing =
    (positionsOf: (L: LuaState) => number): GuardMaker =>
    (native) =>
    (L) => {
      const positions = lua.type(L, 1) === TYPE.table ? positionsOf(L) : 0;
      if (positions > positionsMax) return lua.raiseAt(L, `the call would pass more than ${positionsMax} positions`);
      if (positions > 0) budget.charge(L, positions / ITEMS_PER_UNIT);
      return native(L);
    };
  const length = (L: LuaState): number => lua.api.lua_objlen(L, 1);
  return {
    // Adding or removing at the end moves no items.
    insert: passing((L) => (lua.top(L) === 3 ? length(L) + 1 - lua.numberOrZero(L, 2) : 0)),
    remove: passing((L) => {
      const position = lua.numberOrZero(L, 2);
      return position >= 1 ? length(L) - position : 0;
    }),
    sort: passing(length),
    foreachi: passing(length),
    // It stops at the first gap.
    concat: passing((L) => lua.arraySize(lua.pointerAt(lua.slot(L, 1)))),
  };
}
