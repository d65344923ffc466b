/**
 * Turns Lua strings into the arguments of commands. Hot path (bench: compat/bench, the BullMQ workloads).
 *
 * Scripts pass the same short strings again and again: names of commands, keys, fields and options. Creating a buffer
 * for each, and then its text, costs more than most commands. So recent ones are kept together with their texts. Lua
 * interns its strings, so an address identifies the content.
 *
 * Invariant: the registry refers to each cached string. Otherwise Lua could collect it and reuse its address.
 */
import { withText } from '../base/latin1.ts';
import { type Lua, REGISTRY } from './lua.ts';
import type { LuaState } from './wasm.ts';

/** A power of two. Each entry may keep 8 KiB of Node.js's buffer pool alive. */
const ENTRIES = 512;
const CACHED_BYTES_MAX = 128;
const NO_BYTES = Buffer.alloc(0);

export class ArgumentCache {
  readonly #lua: Lua;
  readonly #addresses = new Int32Array(ENTRIES);
  readonly #arguments = new Array<Buffer>(ENTRIES).fill(NO_BYTES);

  constructor(lua: Lua) {
    this.#lua = lua;
  }

  /** The bytes of the string at this address, which is at `index` of the stack. They must not be changed. */
  of(L: LuaState, index: number, string: number): Buffer {
    const lua = this.#lua;
    const entry = lua.stringHash(string) & (ENTRIES - 1);
    if (this.#addresses[entry] === string) return this.#arguments[entry] as Buffer;
    const argument = lua.copy(string);
    if (argument.length > CACHED_BYTES_MAX) return argument;
    lua.api.lua_pushvalue(L, index);
    // `luaL_ref` uses no negative keys.
    lua.api.lua_rawseti(L, REGISTRY, -1 - entry);
    this.#addresses[entry] = string;
    this.#arguments[entry] = withText(argument);
    return argument;
  }
}
