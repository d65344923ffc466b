/** The libraries that one engine has loaded. */
import { cString } from '../resp/errors.ts';
import { ErrorReply } from '../resp/reply.ts';
import { type Library, type LibraryHead, parseLibraryHead } from './library.ts';
import { COMPILED_BYTES_MAX } from './limits.ts';
import { type Lua, REGISTRY, STATUS } from './lua.ts';
import type { Registered } from './registrations.ts';

const CHUNK_NAME = '@user_function';

/** A compiled library that has not run yet. */
export interface LibraryProgram {
  readonly head: LibraryHead;
  readonly code: string;
  /** Reference of its function in the registry. */
  readonly reference: number;
}

interface LoadedLibrary {
  readonly code: string;
  readonly functions: readonly Registered[];
}

export class LoadedLibraries {
  readonly #lua: Lua;
  /** By name; least recently loaded first. */
  readonly #loaded = new Map<string, LoadedLibrary>();
  #bytes = 0;

  constructor(lua: Lua) {
    this.#lua = lua;
  }

  /** The function of exactly this version of the library; undefined if that is not loaded. */
  find({ name, code }: Library, functionName: string): Registered | undefined {
    const loaded = this.#loaded.get(name);
    return loaded?.code === code ? loaded.functions.find((one) => one.name === functionName) : undefined;
  }

  compile(code: string): LibraryProgram | ErrorReply {
    const head = parseLibraryHead(code);
    if (head instanceof ErrorReply) return head;
    const { api, main: L } = this.#lua;
    const text = Buffer.from(code.slice(head.length), 'latin1');
    if (this.#lua.load(L, text, CHUNK_NAME) !== STATUS.ok) {
      return new ErrorReply(`ERR Error compiling function: ${cString(this.#lua.popText(L))}`);
    }
    return { head, code, reference: api.luaL_ref(L, REGISTRY) };
  }

  /** The library replaces the one with the same name. */
  keep({ head: { name }, code, reference }: LibraryProgram, functions: readonly Registered[]): Library | ErrorReply {
    this.#release([{ reference }]);
    if (functions.length === 0) return new ErrorReply('ERR No functions registered');
    this.#forget(name);
    this.#loaded.set(name, { code, functions });
    this.#bytes += code.length;
    for (const oldest of this.#loaded.keys()) {
      if (this.#bytes <= COMPILED_BYTES_MAX || oldest === name) break;
      this.#forget(oldest);
    }
    return { name, code, functions: functions.map(({ reference: _, ...shown }) => shown) };
  }

  /** The error of a library that could not be loaded. */
  drop({ reference }: LibraryProgram, functions: readonly Registered[], error: ErrorReply): ErrorReply {
    this.#release([{ reference }, ...functions]);
    return new ErrorReply(`ERR Error registering functions: ${error.text}`);
  }

  #forget(name: string): void {
    const loaded = this.#loaded.get(name);
    if (loaded === undefined) return;
    this.#loaded.delete(name);
    this.#bytes -= loaded.code.length;
    this.#release(loaded.functions);
  }

  #release(held: readonly Pick<Registered, 'reference'>[]): void {
    for (const { reference } of held) this.#lua.api.luaL_unref(this.#lua.main, REGISTRY, reference);
  }
}
