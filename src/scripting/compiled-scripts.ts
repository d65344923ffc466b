/** The compiled scripts of one engine, by SHA1. */
import { cString } from '../resp/errors.ts';
import { ErrorReply } from '../resp/reply.ts';
import { COMPILED_BYTES_MAX, COMPILED_SCRIPTS_MAX, SCRIPT_BYTES_MAX } from './limits.ts';
import { type Lua, REGISTRY, STATUS } from './lua.ts';
import { parseShebang } from './shebang.ts';

const CHUNK_NAME = '@user_script';

export interface CompiledScript {
  /** Reference of the function in the registry. */
  readonly reference: number;
  /** Flags of the shebang; null without one. */
  readonly flags: readonly string[] | null;
  readonly sourceBytes: number;
}

export class CompiledScripts {
  readonly #lua: Lua;
  /** Least recently used first. */
  readonly #compiled = new Map<string, CompiledScript>();
  #bytes = 0;

  constructor(lua: Lua) {
    this.#lua = lua;
  }

  /** The script, from the cache or new; an error reply if it does not compile. */
  of(sha: string, body: Uint8Array): CompiledScript | ErrorReply {
    const known = this.#compiled.get(sha);
    if (known === undefined) return this.#compile(sha, body);
    if (this.#compiled.size > COMPILED_SCRIPTS_MAX / 2) {
      this.#compiled.delete(sha);
      this.#compiled.set(sha, known);
    }
    return known;
  }

  #compile(sha: string, body: Uint8Array): CompiledScript | ErrorReply {
    if (body.length > SCRIPT_BYTES_MAX) return new ErrorReply(`ERR script is longer than ${SCRIPT_BYTES_MAX} bytes`);
    const shebang = parseShebang(body);
    if (shebang instanceof ErrorReply) return shebang;
    const { api, main: L } = this.#lua;
    const status = this.#lua.load(L, body.subarray(shebang.length), CHUNK_NAME);
    if (status !== STATUS.ok) {
      const message = this.#lua.popText(L);
      return new ErrorReply(`ERR Error compiling script (new function): ${cString(message)}`);
    }
    const compiled = { reference: api.luaL_ref(L, REGISTRY), flags: shebang.flags, sourceBytes: body.length };
    this.#compiled.set(sha, compiled);
    this.#bytes += body.length;
    this.#trim();
    return compiled;
  }

  #trim(): void {
    while (this.#compiled.size > COMPILED_SCRIPTS_MAX || this.#bytes > COMPILED_BYTES_MAX) {
      const oldest = this.#compiled.entries().next();
      if (oldest.done === true || this.#compiled.size === 1) return;
      const [sha, script] = oldest.value;
      this.#compiled.delete(sha);
      this.#bytes -= script.sourceBytes;
      this.#lua.api.luaL_unref(this.#lua.main, REGISTRY, script.reference);
    }
  }
}
