/**
 * Guards for the functions of the table library that visit many items in one native call, which cannot be interrupted.
 * They are charged for those items. An expensive sort also gets a comparison function that charges for each step.
 *
 * With a negative position or a sparse table, a call can visit billions of missing items, and writing one of them can
 * rehash the whole table. So a call is refused if it could take more steps than the heap can hold items.
 */
import type { Budget } from './budget.ts';
import { NATIVE_SORT_STEPS_MAX } from './limits.ts';
import { type Lua, TYPE, VALUE_BYTES } from './lua.ts';
import type { GuardMaker } from './sandbox.ts';
import type { LuaState } from './wasm.ts';

/** Array items that are moved for one unit of work. */
const ITEMS_PER_UNIT = 4;
/** Comparing this many bytes of two strings takes as long as one step of a sort. */
const BYTES_PER_SORT_STEP = 64;

export function tableGuards(lua: Lua, budget: Budget): Readonly<Record<string, GuardMaker>> {
  const { api } = lua;
  const stepsMax = Math.floor(budget.memoryBytesMax / VALUE_BYTES);
  const tableOf = (L: LuaState): number => lua.pointerAt(lua.slot(L, 1));
  const charged =
    (stepsOf: (L: LuaState) => number): GuardMaker =>
    (native) =>
    (L) => {
      if (lua.type(L, 1) === TYPE.table) budget.charge(L, stepsOf(L) / ITEMS_PER_UNIT);
      return native(L);
    };
  /** The steps for the items from `first` to the table's length. Raises an error if they are too many. */
  const stepsFrom = (L: LuaState, first: number): number => {
    const last = api.lua_objlen(L, 1);
    const arraySize = lua.arraySize(tableOf(L));
    let steps = Math.max(0, last - first + 1);
    for (let at = Math.trunc(first); at <= last && steps <= stepsMax; at++) {
      if (at >= 1 && at <= arraySize) at = arraySize;
      else {
        api.lua_rawgeti(L, 1, at);
        if (lua.typeAt(lua.topSlot(L)) === TYPE.nil) steps += lua.capacity(tableOf(L));
        api.lua_settop(L, -2);
      }
    }
    return steps <= stepsMax ? steps : lua.raiseAt(L, 'too many missing items in the range of the table');
  };
  /** The most steps that a comparison with the value at the top of the stack can take. */
  const stepsToCompare = (L: LuaState): number => {
    const slot = lua.topSlot(L);
    return lua.typeAt(slot) === TYPE.string ? 1 + lua.stringLength(lua.pointerAt(slot)) / BYTES_PER_SORT_STEP : 1;
  };
  const countingLessThan = lua.addFunction((L) => {
    budget.chargeUnbounded(L, stepsToCompare(L));
    api.lua_pushboolean(L, api.lua_lessthan(L, 1, 2));
    return 1;
  });
  /** Without a comparison function, a sort runs no instructions, so nothing would end it. */
  const sort: GuardMaker = (native) => (L) => {
    if (lua.type(L, 1) !== TYPE.table || lua.type(L, 2) > TYPE.nil) return native(L);
    const count = api.lua_objlen(L, 1);
    let steps = 0;
    for (let at = 1; at <= count; at++) {
      api.lua_rawgeti(L, 1, at);
      steps += stepsToCompare(L);
      api.lua_settop(L, 1);
    }
    if (steps * Math.log2(count) > NATIVE_SORT_STEPS_MAX) api.lua_pushcclosure(L, countingLessThan, 0);
    return native(L);
  };
  const overLength = charged((L) => stepsFrom(L, 1));
  const overEntries = charged((L) => lua.capacity(tableOf(L)));
  return {
    // Adding or removing at the end moves no items.
    insert: charged((L) => (lua.top(L) === 3 ? stepsFrom(L, lua.numberOrZero(L, 2)) : 0)),
    remove: charged((L) => {
      const position = lua.numberOrZero(L, 2);
      return position >= 1 ? stepsFrom(L, position) : 0;
    }),
    sort: (native) => overLength(sort(native)),
    foreachi: overLength,
    foreach: overEntries,
    maxn: overEntries,
    // It stops at the first missing item.
    concat: charged((L) => lua.arraySize(tableOf(L))),
  };
}
