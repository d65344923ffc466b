/**
 * Replacements for functions of the base library that must not behave like the standard ones: `load` and `loadstring`
 * refuse bytecode, `collectgarbage` cannot switch the collector off, `pcall` returns errors of commands as text
 * (script_lua.c luaRedisPcall), `tonumber` reads 64 bits and no empty number, and `os` has only a clock.
 *
 * `tonumber` and `tostring` also convert integers themselves, because the engine's C library does that with 128-bit
 * floating-point numbers in software.
 */
import { formatG } from '../resp/double.ts';
import { BALLAST_BYTES } from './limits.ts';
import type { Budget } from './budget.ts';
import { BYTECODE_MARK, type Lua, STATUS, TYPE } from './lua.ts';
import { LUA_DIGITS } from './numbers.ts';
import type { GuardMaker, LibraryEntries } from './sandbox.ts';
import { protectedCall, type ScriptThreads } from './threads.ts';
import type { LuaState } from './wasm.ts';

const GC_COLLECT = 2;
const GC_COUNT = 3;
const GC_COUNT_BYTES = 4;
/** Charge for a full collection, per kibibyte in use. */
const COLLECTION_UNITS_PER_KIB = 10;
const KIB = 1024;
const DECIMAL = 10;
const ZERO = 0x30;
/** Integers with up to this many digits are exact as doubles. */
const EXACT_DIGITS = 15;
const TWO_64 = 2 ** 64;
/** Lua's limit for the stack of a native function. */
const STACK_SLOTS_MAX = 8_000;

/** `threads` provides protected calls in which a script can pause. */
export function baseGuards(
  lua: Lua,
  budget: Budget,
  threads: () => Pick<ScriptThreads, 'protect'>,
): Readonly<Record<string, GuardMaker>> {
  const { api } = lua;
  return {
    pcall: () => (L) => {
      api.luaL_checkany(L, 1);
      const left = threads().protect(L, false);
      if (left !== null) return left;
      const status = protectedCall(lua, L);
      if (budget.isAborted) return budget.continueAbort(L);
      api.lua_pushboolean(L, status === STATUS.ok ? 1 : 0);
      api.lua_insert(L, 1);
      return lua.top(L);
    },
    xpcall: (native) => (L) => {
      if (lua.top(L) >= 2) {
        api.lua_settop(L, 2);
        const left = threads().protect(L, true);
        if (left !== null) return left;
      }
      const results = native(L);
      return budget.isAborted ? budget.continueAbort(L) : results;
    },
    // The native function's count can overflow, after which it would write beyond the stack.
    unpack: (native) => (L) => {
      if (lua.top(L) < 2 || lua.type(L, 1) !== TYPE.table) return native(L);
      const first = lua.optionalNumber(L, 2, 1);
      const span = lua.optionalNumber(L, 3, api.lua_objlen(L, 1)) - first;
      return span <= STACK_SLOTS_MAX ? native(L) : lua.raiseAt(L, 'too many results to unpack');
    },
    // Scripts compare this text to recognise cjson.null; the engine's own C library would print null differently.
    tostring: (native) => (L) => {
      const type = lua.type(L, 1);
      if (type === TYPE.number) {
        const value = lua.numberAt(lua.slot(L, 1));
        if (!Number.isSafeInteger(value)) return native(L);
        lua.pushLatin1(L, formatG(value, LUA_DIGITS));
        return 1;
      }
      if (type !== TYPE.lightUserdata) return native(L);
      lua.pushLatin1(L, 'userdata: (nil)');
      return 1;
    },
    // Digits of another base: `long` has 32 bits in the engine's C code, but 64 in Redis.
    tonumber: (native) => (L) => {
      const hasBase = lua.top(L) > 1;
      const whole = hasBase || lua.type(L, 1) !== TYPE.string ? -1 : shortInteger(lua, lua.pointerAt(lua.slot(L, 1)));
      if (whole !== -1) {
        api.lua_pushnumber(L, whole);
        return 1;
      }
      const results = native(L);
      if (isEmptyHexadecimal(lua, L)) {
        api.lua_pushnil(L);
        return 1;
      }
      if (!hasBase || lua.typeAt(lua.topSlot(L)) !== TYPE.number) return results;
      const base = Math.trunc(lua.api.lua_tonumber(L, 2));
      if (base === 0 || base === DECIMAL) return results;
      const value = unsigned64(lua.latin1(lua.pointerAt(lua.slot(L, 1))), base);
      if (Number.isNaN(value)) api.lua_pushnil(L);
      else api.lua_pushnumber(L, value);
      return 1;
    },
    loadstring: (native) => (L) => {
      if (lua.type(L, 1) === TYPE.string) {
        const source = lua.pointerAt(lua.slot(L, 1));
        budget.charge(L, lua.stringLength(source));
        if (lua.stringLength(source) > 0 && lua.u8[lua.stringStart(source)] === BYTECODE_MARK) {
          const given = lua.type(L, 2) === TYPE.string ? lua.pointerAt(lua.slot(L, 2)) : source;
          return loadText(lua, L, lua.copy(source), lua.latin1(given));
        }
      }
      return native(L);
    },
    load: () => (L) => {
      api.luaL_checktype(L, 1, TYPE.function);
      const name = lua.type(L, 2) <= TYPE.nil ? '=(load)' : lua.latin1(lua.checkString(L, 2));
      api.lua_settop(L, 2);
      const pieces: Buffer[] = [];
      for (let bytes = 0; ;) {
        api.lua_pushvalue(L, 1);
        const status = api.lua_pcall(L, 0, 1, 0);
        if (budget.isAborted) return budget.continueAbort(L);
        if (status !== STATUS.ok) return failedLoad(lua, L);
        const type = lua.typeAt(lua.topSlot(L));
        if (type === TYPE.nil) break;
        if (type !== TYPE.string && type !== TYPE.number) {
          lua.pushLatin1(L, 'reader function must return a string');
          return failedLoad(lua, L);
        }
        api.lua_tolstring(L, -1, 0);
        const piece = lua.copy(lua.pointerAt(lua.topSlot(L)));
        api.lua_settop(L, 2);
        if (piece.length === 0) break;
        pieces.push(piece);
        bytes += piece.length;
        budget.mustFit(L, bytes);
        budget.charge(L, piece.length);
      }
      return loadText(lua, L, Buffer.concat(pieces), name);
    },
    collectgarbage: (native) => (L) => {
      const option = lua.type(L, 1) <= TYPE.nil ? 'collect' : lua.latin1(lua.checkString(L, 1));
      switch (option) {
        case 'collect':
        case 'step':
          budget.charge(L, api.lua_gc(L, GC_COUNT, 0) * COLLECTION_UNITS_PER_KIB);
          api.lua_gc(L, GC_COLLECT, 0);
          if (option === 'step') api.lua_pushboolean(L, 1);
          else api.lua_pushnumber(L, 0);
          return 1;
        case 'count':
          api.lua_pushnumber(
            L,
            api.lua_gc(L, GC_COUNT, 0) - BALLAST_BYTES / KIB + api.lua_gc(L, GC_COUNT_BYTES, 0) / KIB,
          );
          return 1;
        case 'stop':
        case 'restart':
        case 'setpause':
        case 'setstepmul':
          api.lua_pushnumber(L, 0);
          return 1;
        default:
          return native(L);
      }
    },
  };
}

/** The number in a string that has only digits, and few enough to be exact; otherwise -1. */
function shortInteger(lua: Lua, string: number): number {
  const length = lua.stringLength(string);
  if (length === 0 || length > EXACT_DIGITS) return -1;
  const start = lua.stringStart(string);
  let value = 0;
  for (let at = start; at < start + length; at++) {
    const digit = (lua.u8[at] as number) - ZERO;
    if (digit < 0 || digit >= DECIMAL) return -1;
    value = value * DECIMAL + digit;
  }
  return value;
}

const EMPTY_HEXADECIMAL = /^[\t-\r ]*[-+]?0x[\t-\r ]*(?:\0|$)/i;

/** True if the number on the top was read from `0x` without digits, which the engine's C library takes for 0. */
function isEmptyHexadecimal(lua: Lua, L: LuaState): boolean {
  if (lua.type(L, 1) !== TYPE.string || lua.typeAt(lua.topSlot(L)) !== TYPE.number) return false;
  return lua.api.lua_tonumber(L, -1) === 0 && EMPTY_HEXADECIMAL.test(lua.latin1(lua.pointerAt(lua.slot(L, 1))));
}

/** C's strtoul with 64 bits, as a double, for a text without anything after its digits; NaN if there are none. */
function unsigned64(text: string, base: number): number {
  const value = Number.parseInt(text, base);
  if (Math.abs(value) > TWO_64) return TWO_64;
  return value < 0 ? TWO_64 + value : Math.abs(value);
}

/**
 * The `os` library as in Redis since 7.4; the TCL suite uses it. Returns CPU time in seconds, from an arbitrary
 * origin.
 */
export function osLibrary(lua: Lua, budget: Budget): LibraryEntries {
  const clock = (L: LuaState): number => {
    lua.api.lua_pushnumber(L, budget.nowMs() / 1_000);
    return 1;
  };
  return { clock };
}

function loadText(lua: Lua, L: LuaState, source: Buffer, name: string): number {
  return lua.load(L, source, name) === STATUS.ok ? 1 : failedLoad(lua, L);
}

function failedLoad(lua: Lua, L: LuaState): number {
  lua.api.lua_pushnil(L);
  lua.api.lua_insert(L, -2);
  return 2;
}
