/**
 * A script runs at the leader of its keys, maybe on another node, with the rights of the user who sent it. These rights
 * travel with the script, so that no node depends on user changes that have not reached it yet. Users who may do
 * everything send none.
 */
import { latin1Of } from '../../base/latin1.ts';
import type { ScriptCaller } from '../../commands/framework/script-caller.ts';
import { SCRIPT_NOT_ALLOWED } from '../../commands/scripts/errors.ts';
import { fail, LOADING } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { ServerContext } from '../context.ts';
import { missingRight, noteDenial, patternRefusal } from './refusals.ts';
import { decodeUser, encodeUser } from './stored-users.ts';
import { User } from './users.ts';

const scriptDenied = (missing: string): ErrorReply => new ErrorReply(`ERR ACL failure in script: ${missing}`);

/** Maximum number of cached callers. */
const CALLERS_MAX = 1_000;

/** Without passwords. */
export function encodeRights({ name, rules }: User): Buffer {
  return Buffer.from(encodeUser({ name, rules: { ...rules, passwords: [] }, isFromSetting: false }), 'latin1');
}

export class ScriptCallers {
  readonly #callers = new Map<string, ScriptCaller>();
  #server: ServerContext | null = null;

  /** Scripts of other nodes' clients may run here before this node has a server. */
  serve(server: ServerContext): void {
    this.#server = server;
  }

  /** `rights`: from `encodeRights`. Throws ReplyError. */
  of(rights: Uint8Array): ScriptCaller {
    const text = latin1Of(rights);
    const known = this.#callers.get(text);
    if (known !== undefined) return known;
    const server = this.#server ?? fail(LOADING);
    const caller = new Caller(new User(decodeUser(text), server.table), server);
    if (this.#callers.size >= CALLERS_MAX) this.#callers.clear();
    this.#callers.set(text, caller);
    return caller;
  }
}

class Caller implements ScriptCaller {
  readonly #user: User;
  readonly #server: ServerContext;

  constructor(user: User, server: ServerContext) {
    this.#user = user;
    this.#server = server;
  }

  get rights(): ScriptCaller['rights'] {
    return this.#user.rights;
  }

  may(name: string, argv: readonly Buffer[]): boolean {
    const entry = this.#server.table.findByFullName(name);
    return entry !== undefined && (this.#user.rights?.denial(entry, argv) ?? null) === null;
  }

  refusal(name: string, argv: readonly Buffer[]): ErrorReply | null {
    const user = this.#user;
    const entry = this.#server.table.findByFullName(name);
    // A command that only the script engine knows, and that scripts may not call.
    if (entry === undefined) return SCRIPT_NOT_ALLOWED;
    const denial = user.rights?.denial(entry, argv) ?? null;
    if (denial === null) return patternRefusal(user, entry, argv);
    noteDenial(this.#server, denial, { user, entry, argv }, { context: 'lua', clientInfo: '' });
    return scriptDenied(missingRight(denial, { user, entry, argv }));
  }
}
