/**
 * `redis.register_function`, with which a library names its functions while it is loaded (function_lua.c
 * luaRegisterFunction).
 */
import type { Converter } from './convert.ts';
import { BAD_NAME, isName, type LibraryFunction, SCRIPT_FLAGS, type ScriptFlag } from './library.ts';
import { type Lua, REGISTRY, TYPE } from './lua.ts';
import type { LuaState } from './wasm.ts';

export interface Registered extends LibraryFunction {
  /** Reference of the function in the registry. */
  readonly reference: number;
}

interface Wanted {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly ScriptFlag[];
  /** Index of the function on the stack. */
  readonly callback: number;
}

const NAMED_ONLY =
  'calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).';

export class Registrations {
  readonly #lua: Lua;
  readonly #converter: Converter;
  /** Null unless a library is being loaded. */
  #functions: Map<string, Registered> | null = null;

  constructor(lua: Lua, converter: Converter) {
    this.#lua = lua;
    this.#converter = converter;
  }

  begin(): void {
    this.#functions = new Map();
  }

  /** The functions of the library, in the order of their registration. */
  end(): readonly Registered[] {
    const functions = [...(this.#functions?.values() ?? [])];
    this.#functions = null;
    return functions;
  }

  register(L: LuaState): number {
    const functions = this.#functions;
    const lua = this.#lua;
    const count = lua.top(L);
    if (count < 1 || count > 2) return this.#fail(L, 'wrong number of arguments to redis.register_function');
    const { name, description, flags, callback } = count === 1 ? this.#named(L) : this.#positional(L);
    if (functions === null) {
      return this.#fail(L, 'redis.register_function can only be called on FUNCTION LOAD command');
    }
    if (!isName(name)) return this.#fail(L, BAD_NAME);
    // FCALL looks up functions case-insensitively.
    if (functions.has(name.toLowerCase())) return this.#fail(L, 'Function already exists in the library');
    lua.api.lua_pushvalue(L, callback);
    const reference = lua.api.luaL_ref(L, REGISTRY);
    functions.set(name.toLowerCase(), { name, description, flags, reference });
    return 0;
  }

  #positional(L: LuaState): Wanted {
    if (!this.#isText(L, 1)) this.#fail(L, 'first argument to redis.register_function must be a string');
    if (this.#lua.type(L, 2) !== TYPE.function) {
      this.#fail(L, 'second argument to redis.register_function must be a function');
    }
    return { name: this.#lua.describe(L, 1), description: null, flags: [], callback: 2 };
  }

  #named(L: LuaState): Wanted {
    const lua = this.#lua;
    const { api } = lua;
    if (lua.type(L, 1) !== TYPE.table) this.#fail(L, NAMED_ONLY);
    let name: string | null = null;
    let description: string | null = null;
    let flags: readonly ScriptFlag[] = [];
    // Slot 2 keeps the function; key and value follow.
    api.lua_pushnil(L);
    api.lua_pushnil(L);
    const [callback, key, value] = [2, 3, 4] as const;
    while (api.lua_next(L, 1) !== 0) {
      if (!this.#isText(L, key)) this.#fail(L, 'named argument key given to redis.register_function is not a string');
      switch (lua.describe(L, key).toLowerCase()) {
        case 'function_name':
          name = this.#text(L, value, 'function_name');
          break;
        case 'description':
          description = this.#text(L, value, 'description');
          break;
        case 'callback':
          if (lua.type(L, value) !== TYPE.function) {
            this.#fail(L, 'callback argument given to redis.register_function must be a function');
          }
          api.lua_pushvalue(L, value);
          api.lua_replace(L, callback);
          break;
        case 'flags':
          flags = this.#flags(L, value);
          break;
        default:
          this.#fail(L, 'unknown argument given to redis.register_function');
      }
      api.lua_settop(L, key);
    }
    if (name === null) return this.#fail(L, 'redis.register_function must get a function name argument');
    if (lua.type(L, callback) !== TYPE.function) {
      this.#fail(L, 'redis.register_function must get a callback argument');
    }
    return { name, description, flags, callback };
  }

  #text(L: LuaState, index: number, argument: string): string {
    if (!this.#isText(L, index)) {
      this.#fail(L, `${argument} argument given to redis.register_function must be a string`);
    }
    return this.#lua.describe(L, index);
  }

  #flags(L: LuaState, index: number): readonly ScriptFlag[] {
    const lua = this.#lua;
    const given = new Set<string>();
    if (lua.type(L, index) !== TYPE.table) {
      this.#fail(L, 'flags argument to redis.register_function must be a table representing function flags');
    }
    const table = lua.pointerAt(lua.slot(L, index));
    for (let i = 1; ; i++) {
      const item = lua.itemOf(table, i);
      if (item === 0 || lua.typeAt(item) === TYPE.nil) break;
      const flag = lua.typeAt(item) === TYPE.string ? lua.latin1(lua.pointerAt(item)).toLowerCase() : '';
      if (!SCRIPT_FLAGS.some((known) => known === flag)) this.#fail(L, 'unknown flag given');
      given.add(flag);
    }
    return SCRIPT_FLAGS.filter((flag) => given.has(flag));
  }

  /** As lua_isstring: numbers are texts, too. */
  #isText(L: LuaState, index: number): boolean {
    const type = this.#lua.type(L, index);
    return type === TYPE.string || type === TYPE.number;
  }

  #fail(L: LuaState, text: string): never {
    this.#converter.pushError(L, `ERR ${text}`);
    return this.#lua.raiseTop(L);
  }
}
