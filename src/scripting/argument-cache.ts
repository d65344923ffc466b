/**
 * Turns Lua strings and numbers into the arguments of commands. Hot path (bench: compat/bench, the BullMQ workloads).
 *
 * Scripts pass the same short strings again and again: names of commands, keys, fields and options. Creating a buffer
 * for each, and then its text, costs more than most commands. So recent ones are kept together with their texts. Lua
 * interns its strings, so an address identifies the content. A string may be in either entry of a pair, and a new one
 * replaces the less recently used entry, so that ids and payloads, which come and go, rarely displace a constant.
 *
 * Invariant: the registry refers to each cached string. Otherwise Lua could collect it and reuse its address.
 */
import { pieceOf } from '../base/buffer-piece.ts';
import { withText, writeLatin1 } from '../base/latin1.ts';
import { type Lua, REGISTRY } from './lua.ts';
import { formatArgument } from './numbers.ts';
import type { LuaState } from './wasm.ts';

/** A power of two. Each entry may keep one slab alive. */
const ENTRIES = 512;
/** A power of two. */
const NUMBER_ENTRIES = 64;
const CACHED_BYTES_MAX = 128;
const SLAB_BYTES = 4096;
const NO_BYTES = Buffer.alloc(0);

export class ArgumentCache {
  readonly #lua: Lua;
  readonly #addresses = new Int32Array(ENTRIES);
  readonly #arguments = new Array<Buffer>(ENTRIES).fill(NO_BYTES);
  /** For each pair, the entry that was used last. */
  readonly #lastUsed = Uint16Array.from({ length: ENTRIES / 2 }, (_, pair) => 2 * pair);
  readonly #numbers = new Float64Array(NUMBER_ENTRIES).fill(Number.NaN);
  readonly #numberArguments = new Array<Buffer>(NUMBER_ENTRIES).fill(NO_BYTES);
  #slab = new ArrayBuffer(SLAB_BYTES);
  #slabUsed = 0;

  constructor(lua: Lua) {
    this.#lua = lua;
  }

  /** The bytes of the string at this address, which is at `index` of the stack. They must not be changed. */
  ofString(L: LuaState, index: number, string: number): Buffer {
    const pair = this.#lua.stringHash(string) & (ENTRIES / 2 - 1);
    const last = this.#lastUsed[pair] as number;
    if (this.#addresses[last] === string) return this.#arguments[last] as Buffer;
    const other = last ^ 1;
    this.#lastUsed[pair] = other;
    return this.#addresses[other] === string ? (this.#arguments[other] as Buffer) : this.#replace(L, index, other);
  }

  #replace(L: LuaState, index: number, entry: number): Buffer {
    const lua = this.#lua;
    const string = lua.pointerAt(lua.slot(L, index));
    const argument = lua.copy(string);
    if (argument.length > CACHED_BYTES_MAX) return argument;
    lua.api.lua_pushvalue(L, index);
    // `luaL_ref` uses no negative keys.
    lua.api.lua_rawseti(L, REGISTRY, -1 - entry);
    this.#addresses[entry] = string;
    const kept = this.#allocate(argument.length);
    kept.set(argument);
    return (this.#arguments[entry] = withText(kept));
  }

  /** In the buffer pool of Node.js, an entry would keep all requests beside it alive until a full collection. */
  #allocate(bytes: number): Buffer {
    if (this.#slabUsed + bytes > SLAB_BYTES) {
      this.#slab = new ArrayBuffer(SLAB_BYTES);
      this.#slabUsed = 0;
    }
    this.#slabUsed += bytes;
    return pieceOf(this.#slab, this.#slabUsed - bytes, bytes);
  }

  /** The number as text. The bytes must not be changed. */
  ofNumber(value: number): Buffer {
    const entry = value & (NUMBER_ENTRIES - 1);
    if (this.#numbers[entry] === value) return this.#numberArguments[entry] as Buffer;
    const text = formatArgument(value);
    const argument = this.#allocate(text.length);
    writeLatin1(argument, 0, text);
    this.#numbers[entry] = value;
    this.#numberArguments[entry] = withText(argument, text);
    return argument;
  }
}
