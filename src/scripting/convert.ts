/**
 * Hot path (bench: compat/bench, EVALSHA). Conversions between Redis replies and Lua values, as in script_lua.c of
 * Redis 7.2 (redisProtocolToLuaType_*, luaReplyToRedisReply).
 *
 * The protocol that the script chose with redis.setresp (2 at first) decides how a reply is converted to Lua: only in 3
 * do maps, sets, doubles and other types have tables of their own. A Lua value is converted to a reply that is encoded
 * later, in the session's protocol; only booleans depend on the script's protocol.
 */
import { unreachable } from '../base/assert.ts';
import { formatDouble, formatG } from '../resp/double.ts';
import { cString } from '../resp/errors.ts';
import {
  BigNumberReply,
  DoubleReply,
  EncodedReply,
  ErrorReply,
  MapReply,
  NullArray,
  type Protocol,
  PushReply,
  type Reply,
  ReplyError,
  SetReply,
  Status,
  VerbatimReply,
} from '../resp/reply.ts';
import type { Budget } from './budget.ts';
import { REPLY_DEPTH_MAX, REPLY_ELEMENTS_MAX } from './limits.ts';
import { type Lua, REGISTRY, TYPE } from './lua.ts';
import { LUA_DIGITS, toInteger64 } from './numbers.ts';
import type { LuaState } from './wasm.ts';

/** Stack slots needed to push one level of a reply. */
const SLOTS_PER_LEVEL = 6;
const ELEMENTS_PER_CHECK = 50_000;
const LINE_ENDS = '\r\n';
const TOO_MANY_ELEMENTS = new ErrorReply('ERR script returned too many elements and was aborted, nothing was applied');

export class Converter {
  readonly #lua: Lua;
  readonly #budget: Budget;
  /** Addresses of interned strings; the registry keeps these strings alive. */
  readonly #err: number;
  readonly #ok: number;
  readonly #double: number;
  readonly #bigNumber: number;
  readonly #verbatim: number;
  readonly #format: number;
  readonly #string: number;
  readonly #map: number;
  readonly #set: number;
  /** The size of the reply so far: its elements, the bytes of its bulk strings, and the rest (see Budget.mustFit). */
  #elements = 0;
  #bulkBytes = 0;
  #otherBytes = 0;
  /** The copies that `#readBulk` shares, by the address of their string. */
  readonly #sharedCopies = new Map<number, Buffer>();

  constructor(lua: Lua, budget: Budget) {
    this.#lua = lua;
    this.#budget = budget;
    const intern = (text: string): number => {
      lua.pushLatin1(lua.main, text);
      const address = lua.pointerAt(lua.topSlot(lua.main));
      lua.api.luaL_ref(lua.main, REGISTRY);
      return address;
    };
    this.#err = intern('err');
    this.#ok = intern('ok');
    this.#double = intern('double');
    this.#bigNumber = intern('big_number');
    this.#verbatim = intern('verbatim_string');
    this.#format = intern('format');
    this.#string = intern('string');
    this.#map = intern('map');
    this.#set = intern('set');
  }

  // -------------------------------------------------------------------------------------------------------------
  // Redis to Lua

  /** Pushes one value. Errors become tables with `err`. */
  push(L: LuaState, reply: Reply, protocol: Protocol): void {
    const lua = this.#lua;
    const { api } = lua;
    if (typeof reply === 'string') lua.pushLatin1(L, reply);
    else if (typeof reply === 'number') lua.pushNumber(L, reply);
    else if (reply === null || reply instanceof NullArray) this.#pushNull(L, protocol);
    else if (reply instanceof Uint8Array) lua.pushBytes(L, reply);
    else if (reply instanceof Status) this.#pushField(L, 'ok', reply.text);
    else if (typeof reply === 'bigint') api.lua_pushnumber(L, Number(reply));
    else if (typeof reply === 'boolean') {
      if (protocol === 3) api.lua_pushboolean(L, reply ? 1 : 0);
      else api.lua_pushnumber(L, reply ? 1 : 0);
    } else if (Array.isArray(reply)) this.#pushArray(L, reply, protocol);
    else if (reply instanceof ErrorReply) this.pushError(L, reply.text);
    else if (reply instanceof MapReply) this.#pushMap(L, reply, protocol);
    else if (reply instanceof SetReply) this.#pushSet(L, reply, protocol);
    else if (reply instanceof DoubleReply) this.#pushDouble(L, reply.value, protocol);
    else if (reply instanceof BigNumberReply) this.#pushText(L, 'big_number', reply.digits, protocol);
    else if (reply instanceof VerbatimReply) this.#pushVerbatim(L, reply, protocol);
    else if (reply instanceof PushReply) this.#pushArray(L, reply.items, protocol);
    else if (reply instanceof EncodedReply) throw new Error('a script cannot read a reply that is already encoded');
    else unreachable(reply as never);
  }

  /**
   * Pushes the table that redis.pcall returns and redis.call raises. As in luaPushErrorBuff, a text without a space has
   * no code, so it gets the code ERR.
   */
  pushError(L: LuaState, text: string): void {
    const space = text.indexOf(' ');
    const code = space === -1 ? 'ERR' : text.slice(0, space);
    const message = (space === -1 ? text : text.slice(space + 1)).replace(/^[\r\n]+|[\r\n]+$/g, '');
    this.#pushField(L, 'err', `${code} ${message}`);
  }

  #pushNull(L: LuaState, protocol: Protocol): void {
    if (protocol === 3) this.#lua.api.lua_pushnil(L);
    else this.#lua.pushBoolean(L, false);
  }

  /** A table with one text field. */
  #pushField(L: LuaState, name: string, text: string): void {
    const { api } = this.#lua;
    api.luaL_checkstack(L, SLOTS_PER_LEVEL, 0);
    api.lua_createtable(L, 0, 1);
    this.#lua.pushLatin1(L, name);
    this.#lua.pushLatin1(L, text);
    api.lua_rawset(L, -3);
  }

  #pushText(L: LuaState, name: string, text: string, protocol: Protocol): void {
    if (protocol === 3) this.#pushField(L, name, text);
    else this.#lua.pushLatin1(L, text);
  }

  #pushArray(L: LuaState, items: readonly Reply[], protocol: Protocol): void {
    const { api } = this.#lua;
    api.luaL_checkstack(L, SLOTS_PER_LEVEL, 0);
    api.lua_createtable(L, items.length, 0);
    let index = 1;
    for (const item of items) {
      this.push(L, item, protocol);
      api.lua_rawseti(L, -2, index++);
    }
  }

  #pushMap(L: LuaState, reply: MapReply, protocol: Protocol): void {
    if (protocol === 2) {
      this.#pushArray(L, reply.entries.flat(), protocol);
      return;
    }
    const { api } = this.#lua;
    this.#openWrapped(L, 'map', reply.entries.length);
    for (const [key, value] of reply.entries) {
      this.push(L, key, protocol);
      this.push(L, value, protocol);
      api.lua_rawset(L, -3);
    }
    api.lua_rawset(L, -3);
  }

  #pushSet(L: LuaState, reply: SetReply, protocol: Protocol): void {
    if (protocol === 2) {
      this.#pushArray(L, reply.items, protocol);
      return;
    }
    const { api } = this.#lua;
    this.#openWrapped(L, 'set', reply.items.length);
    for (const item of reply.items) {
      this.push(L, item, protocol);
      api.lua_pushboolean(L, 1);
      api.lua_rawset(L, -3);
    }
    api.lua_rawset(L, -3);
  }

  /** Leaves an outer table, the name, and an inner table on the stack; `rawset` closes it. */
  #openWrapped(L: LuaState, name: string, entries: number): void {
    const { api } = this.#lua;
    api.luaL_checkstack(L, SLOTS_PER_LEVEL, 0);
    api.lua_createtable(L, 0, 1);
    this.#lua.pushLatin1(L, name);
    api.lua_createtable(L, 0, entries);
  }

  #pushDouble(L: LuaState, value: number, protocol: Protocol): void {
    const { api } = this.#lua;
    if (protocol === 2) {
      this.#lua.pushLatin1(L, formatDouble(value));
      return;
    }
    api.luaL_checkstack(L, SLOTS_PER_LEVEL, 0);
    api.lua_createtable(L, 0, 1);
    this.#lua.pushLatin1(L, 'double');
    api.lua_pushnumber(L, value);
    api.lua_rawset(L, -3);
  }

  #pushVerbatim(L: LuaState, reply: VerbatimReply, protocol: Protocol): void {
    if (protocol === 2) {
      this.#lua.pushLatin1(L, reply.text);
      return;
    }
    const { api } = this.#lua;
    this.#openWrapped(L, 'verbatim_string', 2);
    this.#lua.pushLatin1(L, 'string');
    this.#lua.pushLatin1(L, reply.text);
    api.lua_rawset(L, -3);
    this.#lua.pushLatin1(L, 'format');
    this.#lua.pushLatin1(L, reply.format);
    api.lua_rawset(L, -3);
    api.lua_rawset(L, -3);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Lua to Redis

  /** Converts the value at `address` to a reply, which does not refer to Lua's memory. */
  read(address: number, protocol: Protocol): Reply {
    this.#elements = this.#bulkBytes = this.#otherBytes = 0;
    try {
      return this.#read(address, protocol, 0);
    } finally {
      if (this.#sharedCopies.size > 0) this.#sharedCopies.clear();
    }
  }

  /** The text of an error value, if it is a table with a string or number under `err`; else null. */
  errorText(address: number): string | null {
    const lua = this.#lua;
    if (lua.typeAt(address) !== TYPE.table) return null;
    const field = lua.fieldOf(lua.pointerAt(address), this.#err);
    if (field === 0) return null;
    if (lua.typeAt(field) === TYPE.string) return cString(lua.latin1(lua.pointerAt(field)));
    return lua.typeAt(field) === TYPE.number ? formatG(lua.numberAt(field), LUA_DIGITS) : null;
  }

  #read(address: number, protocol: Protocol, depth: number): Reply {
    const lua = this.#lua;
    switch (lua.typeAt(address)) {
      case TYPE.string:
        return this.#readBulk(lua.pointerAt(address));
      case TYPE.number:
        return toInteger64(lua.numberAt(address));
      case TYPE.boolean: {
        const isTrue = lua.booleanAt(address);
        if (protocol === 3) return isTrue;
        return isTrue ? 1 : null;
      }
      case TYPE.table:
        if (depth >= REPLY_DEPTH_MAX) return new ErrorReply('ERR reached lua stack limit');
        return this.#readTable(lua.tableBehind(lua.pointerAt(address)), protocol, depth + 1);
      default:
        return null;
    }
  }

  /**
   * A reply that outgrows the heap repeats its strings, as equal values of different keys do. From then on it shares
   * their copies, so that an oversized reply takes no more memory until the caller refuses it.
   */
  #readBulk(string: number): Buffer {
    this.#bulkBytes += this.#lua.stringLength(string);
    if (this.#bulkBytes <= this.#budget.memoryBytesMax) return this.#lua.copy(string);
    return this.#sharedCopies.getOrInsertComputed(string, this.#copy);
  }

  readonly #copy = (string: number): Buffer => this.#lua.copy(string);

  #readText(field: number): string {
    const string = this.#lua.pointerAt(field);
    this.#countBytes(this.#lua.stringLength(string));
    return this.#lua.latin1(string);
  }

  #readTable(table: number, protocol: Protocol, depth: number): Reply {
    const lua = this.#lua;
    const typed = lua.hasFields(table) ? this.#readTyped(table, protocol, depth) : null;
    if (typed !== null) return typed;
    const items: Reply[] = [];
    for (let index = 1; ; index++) {
      const item = lua.itemOf(table, index);
      if (item === 0 || lua.typeAt(item) === TYPE.nil) return items;
      this.#count();
      items.push(this.#read(item, protocol, depth));
    }
  }

  /** The reply that a field such as `err` or `map` stands for; null if the table has no such field. */
  #readTyped(table: number, protocol: Protocol, depth: number): Reply {
    const lua = this.#lua;
    let field = this.#typedField(table, this.#err, TYPE.string);
    if (field !== 0) return new ErrorReply(withoutLineEnd(cString(this.#readText(field))));
    field = this.#typedField(table, this.#ok, TYPE.string);
    if (field !== 0) return new Status(cString(this.#readText(field)));
    field = this.#typedField(table, this.#double, TYPE.number);
    if (field !== 0) return new DoubleReply(lua.numberAt(field));
    field = this.#typedField(table, this.#bigNumber, TYPE.string);
    if (field !== 0) return new BigNumberReply(this.#readText(field).replace(/[\r\n]/g, ' '));
    field = this.#typedField(table, this.#verbatim, TYPE.table);
    if (field !== 0) {
      const verbatim = this.#readVerbatim(lua.pointerAt(field));
      if (verbatim !== null) return verbatim;
    }
    field = this.#typedField(table, this.#map, TYPE.table);
    if (field !== 0) return this.#readMap(lua.tableBehind(lua.pointerAt(field)), protocol, depth);
    field = this.#typedField(table, this.#set, TYPE.table);
    if (field !== 0) return this.#readSet(lua.tableBehind(lua.pointerAt(field)), protocol, depth);
    return null;
  }

  #readMap(table: number, protocol: Protocol, depth: number): MapReply {
    const lua = this.#lua;
    const entries: [Reply, Reply][] = [];
    this.#countBytes(lua.capacity(table));
    for (let at = lua.entryFrom(table, 0); at !== -1; at = lua.entryFrom(table, at + 1)) {
      this.#count();
      const key = this.#readKey(table, at, protocol, depth);
      entries.push([key, this.#read(lua.entryValue(table, at), protocol, depth)]);
    }
    return new MapReply(entries);
  }

  #readSet(table: number, protocol: Protocol, depth: number): SetReply {
    const lua = this.#lua;
    const items: Reply[] = [];
    this.#countBytes(lua.capacity(table));
    for (let at = lua.entryFrom(table, 0); at !== -1; at = lua.entryFrom(table, at + 1)) {
      this.#count();
      items.push(this.#readKey(table, at, protocol, depth));
    }
    return new SetReply(items);
  }

  #readKey(table: number, position: number, protocol: Protocol, depth: number): Reply {
    const key = this.#lua.entryKey(table, position);
    return key === 0 ? position + 1 : this.#read(key, protocol, depth);
  }

  #readVerbatim(table: number): VerbatimReply | null {
    const format = this.#typedField(table, this.#format, TYPE.string);
    const text = this.#typedField(table, this.#string, TYPE.string);
    if (format === 0 || text === 0) return null;
    const name = cString(this.#readText(format)).slice(0, 3).padEnd(3);
    return new VerbatimReply(name, this.#readText(text));
  }

  /** Address of the value under the key if it is of that type, else 0. */
  #typedField(table: number, key: number, type: number): number {
    const field = this.#lua.fieldOf(table, key);
    return field !== 0 && this.#lua.typeAt(field) === type ? field : 0;
  }

  #countBytes(bytes: number): void {
    this.#otherBytes += bytes;
    this.#budget.mustFitAfterEnd(this.#otherBytes);
  }

  #count(): void {
    this.#elements++;
    if (this.#elements % ELEMENTS_PER_CHECK !== 0) return;
    this.#budget.mustHaveTime();
    if (this.#elements > REPLY_ELEMENTS_MAX) throw new ReplyError(TOO_MANY_ELEMENTS);
  }
}

/** Trims an error that a script returns, as Redis does; inner line breaks become blanks when the reply is encoded. */
function withoutLineEnd(text: string): string {
  let end = text.length;
  while (end > 0 && LINE_ENDS.includes(text.charAt(end - 1))) end--;
  return text.slice(0, end);
}
