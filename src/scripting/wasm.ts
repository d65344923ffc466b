/**
 * Loads Lua 5.1 as WebAssembly: the binary of the package wasmoon-lua5.1, without that package's JavaScript.
 *
 * Reasons: that JavaScript checks every call (an assertions build), hides the function table, and loses bytes of
 * strings. With direct access to the exports, a call costs a few nanoseconds; a JavaScript guard can run the native
 * function that it replaces within the same Lua frame, so Lua's error texts stay the same; and Kahuna can limit the
 * heap.
 *
 * Lua's errors use C's longjmp, which this build implements with a JavaScript exception that is a number: `invoke_vii`
 * (the only protected call in Lua's C code) catches it. Any other exception passes through all frames; after that the
 * instance is unusable and must be dropped.
 *
 * The heap grows only through `emscripten_resize_heap`, so only that function replaces the typed arrays over it.
 */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { assert } from '../base/assert.ts';
import { allocatorModule, FUNCTION_TYPES, trampolineModule } from './wasm-modules.ts';

/** Address of a lua_State. */
export type LuaState = number;
/** A function that Lua can call: it takes arguments from the stack, pushes results, and returns their number. */
export type CFunction = (L: LuaState) => number;
export type HookFunction = (L: LuaState, activation: number) => void;

const PAGE_BYTES = 65_536;
/** The heap grows by at least this fraction (one divided by the number) of its size. */
const GROWTH_SHARE = 4;

interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

interface WasmTable {
  readonly length: number;
  get(index: number): (...parameters: number[]) => number;
  set(index: number, value: unknown): void;
  grow(count: number): number;
}

/** Compiled once per process; instances are created from it synchronously. */
export interface LuaModule {
  readonly opaque: 'module';
}

declare const WebAssembly: {
  Module: {
    new (bytes: Uint8Array): LuaModule;
    imports(module: LuaModule): readonly { readonly name: string }[];
  };
  Instance: new (module: LuaModule, imports: object) => { readonly exports: unknown };
};

/** The exports in use. All pointers are addresses in `memory`; strings end with a NUL. */
export interface LuaExports {
  readonly memory: WasmMemory;
  readonly __indirect_function_table: WasmTable;
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(address: number): void;
  luaL_newstate(): LuaState;
  luaopen_base(L: LuaState): number;
  luaopen_table(L: LuaState): number;
  luaopen_string(L: LuaState): number;
  luaopen_math(L: LuaState): number;
  lua_gettop(L: LuaState): number;
  lua_settop(L: LuaState, index: number): void;
  lua_pushvalue(L: LuaState, index: number): void;
  lua_remove(L: LuaState, index: number): void;
  lua_insert(L: LuaState, index: number): void;
  lua_replace(L: LuaState, index: number): void;
  lua_checkstack(L: LuaState, slots: number): number;
  lua_type(L: LuaState, index: number): number;
  lua_lessthan(L: LuaState, first: number, second: number): number;
  lua_objlen(L: LuaState, index: number): number;
  lua_tonumber(L: LuaState, index: number): number;
  lua_toboolean(L: LuaState, index: number): number;
  lua_tolstring(L: LuaState, index: number, length: number): number;
  lua_tocfunction(L: LuaState, index: number): number;
  lua_pushnil(L: LuaState): void;
  lua_pushnumber(L: LuaState, value: number): void;
  lua_pushboolean(L: LuaState, value: number): void;
  lua_pushlstring(L: LuaState, bytes: number, length: number): void;
  lua_pushlightuserdata(L: LuaState, pointer: number): void;
  lua_pushcclosure(L: LuaState, index: number, upvalues: number): void;
  lua_createtable(L: LuaState, arrayItems: number, hashItems: number): void;
  lua_newuserdata(L: LuaState, bytes: number): number;
  lua_gettable(L: LuaState, index: number): void;
  lua_rawget(L: LuaState, index: number): void;
  lua_rawset(L: LuaState, index: number): void;
  lua_rawgeti(L: LuaState, index: number, item: number): void;
  lua_rawseti(L: LuaState, index: number, item: number): void;
  lua_setmetatable(L: LuaState, index: number): number;
  lua_getmetatable(L: LuaState, index: number): number;
  lua_next(L: LuaState, index: number): number;
  lua_concat(L: LuaState, count: number): void;
  lua_call(L: LuaState, parameters: number, results: number): void;
  lua_pcall(L: LuaState, parameters: number, results: number, handler: number): number;
  lua_error(L: LuaState): number;
  lua_newthread(L: LuaState): LuaState;
  lua_resume(L: LuaState, parameters: number): number;
  lua_yield(L: LuaState, results: number): number;
  lua_xmove(from: LuaState, to: LuaState, count: number): void;
  lua_gc(L: LuaState, what: number, data: number): number;
  lua_getallocf(L: LuaState, userData: number): number;
  lua_setallocf(L: LuaState, index: number, userData: number): void;
  lua_gethookcount(L: LuaState): number;
  lua_sethook(L: LuaState, index: number, mask: number, count: number): number;
  lua_getstack(L: LuaState, level: number, activation: number): number;
  lua_getinfo(L: LuaState, what: number, activation: number): number;
  luaL_loadbuffer(L: LuaState, bytes: number, length: number, name: number): number;
  luaL_where(L: LuaState, level: number): void;
  luaL_argerror(L: LuaState, argument: number, text: number): number;
  luaL_checknumber(L: LuaState, argument: number): number;
  luaL_checklstring(L: LuaState, argument: number, length: number): number;
  luaL_checktype(L: LuaState, argument: number, type: number): void;
  luaL_checkany(L: LuaState, argument: number): void;
  luaL_checkstack(L: LuaState, slots: number, text: number): void;
  luaL_ref(L: LuaState, table: number): number;
  luaL_unref(L: LuaState, table: number, reference: number): void;
}

export async function loadLuaModule(): Promise<LuaModule> {
  const require = createRequire(import.meta.url);
  const path = require.resolve('wasmoon-lua5.1/dist/liblua5.1.wasm');
  return new WebAssembly.Module(await readFile(path));
}

/** One instance: its exports, its memory as typed arrays, and JavaScript functions in its table. */
export class LuaInstance {
  readonly api: LuaExports;
  /** Views of the whole memory. They are replaced when it grows, so never keep them over a call into Lua. */
  u8: Uint8Array = new Uint8Array(0);
  bytes: Buffer = Buffer.alloc(0);
  i32: Int32Array = new Int32Array(0);
  f64: Float64Array = new Float64Array(0);
  /** Called when Lua requests more than `bytesMax`; its allocation fails after the call. */
  onMemoryRefused: () => void = () => {};
  readonly #bytesMax: number;
  #pending: CFunction[] = [];
  readonly #indices = new Map<CFunction, number>();
  /** Cache of the table entries used by protected calls. */
  readonly #protectedBodies = new Map<number, (...parameters: number[]) => number>();

  constructor(lua: LuaModule, bytesMax: number) {
    this.#bytesMax = bytesMax;
    // The package version fixes the binary's interface; the self-test in lua.ts is the only check.
    this.api = new WebAssembly.Instance(lua, this.#imports(lua)).exports as LuaExports;
    this.#viewMemory();
    this.api.emscripten_stack_init();
    this.api.__wasm_call_ctors();
  }

  /** The function at `index` of the table, callable from JavaScript. Its Lua errors pass through the caller. */
  native(index: number): CFunction {
    return this.#pending[index - this.#table().length] ?? this.#table().get(index);
  }

  /** Reserves an index of the table for the function, unless it has one. It can be called after `commitFunctions`. */
  addFunction(entry: CFunction): number {
    const index = this.#indices.get(entry) ?? this.#table().length + this.#pending.push(entry) - 1;
    this.#indices.set(entry, index);
    return index;
  }

  /** Adds the functions to the table that were added since the last call. */
  commitFunctions(): void {
    this.#addToTable(trampolineModule(this.#pending.length, FUNCTION_TYPES.cFunction), this.#pending);
    this.#pending = [];
  }

  /** Must not be called between `addFunction` and `commitFunctions`. */
  addHook(hook: HookFunction): number {
    assert(this.#pending.length === 0, 'functions are waiting to be added to the table');
    return this.#addToTable(trampolineModule(1, FUNCTION_TYPES.hook), [hook]);
  }

  /**
   * Calls `notify` before Lua allocates 2 ** `sizeBits` bytes or more at once. It must not raise an error. The same
   * restriction applies as for `addHook`.
   */
  watchAllocations(L: LuaState, sizeBits: number, notify: () => void): void {
    assert(this.#pending.length === 0, 'functions are waiting to be added to the table');
    const allocate = this.#table().get(this.api.lua_getallocf(L, 0));
    this.api.lua_setallocf(L, this.#addToTable(allocatorModule(sizeBits), [allocate, notify]), 0);
  }

  #table(): WasmTable {
    return this.api.__indirect_function_table;
  }

  /** Adds the exports of a module of wasm-modules.ts, and returns the index of the first. */
  #addToTable(bytes: Uint8Array, imports: readonly unknown[]): number {
    const instance = new WebAssembly.Instance(new WebAssembly.Module(bytes), { m: imports });
    const exported = Object.values(instance.exports as object);
    const first = this.#table().grow(exported.length);
    for (const [index, entry] of exported.entries()) this.#table().set(first + index, entry);
    return first;
  }

  #viewMemory(): void {
    const { buffer } = this.api.memory;
    this.u8 = new Uint8Array(buffer);
    this.bytes = Buffer.from(buffer);
    this.i32 = new Int32Array(buffer);
    this.f64 = new Float64Array(buffer);
  }

  #resize(bytes: number): boolean {
    const present = this.u8.length;
    if (bytes > this.#bytesMax) {
      this.onMemoryRefused();
      return false;
    }
    const wanted = Math.min(this.#bytesMax, Math.max(bytes, present + Math.floor(present / GROWTH_SHARE)));
    try {
      this.api.memory.grow(Math.ceil((wanted - present) / PAGE_BYTES));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      // The machine itself is short of memory: Lua gets the same answer as for Kahuna's limit.
      this.onMemoryRefused();
      return false;
    }
    this.#viewMemory();
    return true;
  }

  #invoke(index: number, first: number, second: number): void {
    const stack = this.api.emscripten_stack_get_current();
    let body = this.#protectedBodies.get(index);
    if (body === undefined) {
      body = this.api.__indirect_function_table.get(index);
      this.#protectedBodies.set(index, body);
    }
    try {
      body(first, second);
    } catch (error) {
      if (typeof error !== 'number') throw error;
      this.api._emscripten_stack_restore(stack);
      this.api.setThrew(1, 0);
    }
  }

  /** The binary's imports. Those for files, processes and calendars belong to libraries that are never opened. */
  #imports(lua: LuaModule): object {
    const absent = (name: string) => (): never => {
      throw new Error(`Lua called ${name}, which is not provided`);
    };
    const functions: Record<string, unknown> = {
      invoke_vii: (index: number, first: number, second: number) => this.#invoke(index, first, second),
      _emscripten_throw_longjmp: (): never => {
        throw Number.POSITIVE_INFINITY;
      },
      emscripten_resize_heap: (bytes: number) => (this.#resize(bytes >>> 0) ? 1 : 0),

      environ_sizes_get: (count: number, bytes: number) => {
        this.i32[count >> 2] = 0;
        this.i32[bytes >> 2] = 0;
        return 0;
      },
      environ_get: () => 0,
    };
    for (const { name } of WebAssembly.Module.imports(lua)) functions[name] ??= absent(name);
    return { env: functions, wasi_snapshot_preview1: functions };
  }
}
