/**
 * Moves keys to another server, for MIGRATE.
 *
 * Redis blocks all clients while keys are in transit. Here other clients go on, so a key may change between its dump
 * and the reply of the target. Each key is therefore read together with its version, and deleted as if it had been
 * watched since then. A key is deleted only if the target has acknowledged exactly the value that it still has.
 */
import { assert, mustExist } from '../../base/assert.ts';
import type { Call } from '../../commands/framework/call.ts';
import { dataCommandsByName } from '../../commands/index.ts';
import { hasTlsBetweenNodes } from '../../config/tls-settings.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply, OK, type Reply, ReplyError, Status } from '../../resp/reply.ts';
import type { Session } from '../session/session.ts';
import { changedInTransit, targetRefused } from './errors.ts';
import type { MigrateRequest } from './request.ts';
import { TargetLink } from './target-link.ts';

interface SentKey {
  readonly key: Buffer;
  readonly version: number;
}

const NO_KEY = new Status('NOKEY');
const DELETIONS_AT_ONCE = 64;

export class Transfer {
  readonly #session: Session;
  readonly #request: MigrateRequest;
  readonly #link: TargetLink;
  readonly #sent: SentKey[] = [];
  /** The number of replies before that to the first key; null until the target is ready for keys. */
  #greetingCount: number | null = null;

  constructor(session: Session, request: MigrateRequest) {
    const { platform, settings, tls } = session.context;
    this.#session = session;
    this.#request = request;
    this.#link = new TargetLink({
      host: request.host,
      port: request.port,
      timeoutMs: request.timeoutMs,
      network: hasTlsBetweenNodes(settings.values) ? tls.network('nodes') : platform.network,
      timers: platform.timers,
      isAbandoned: () => session.isClosed,
    });
  }

  /** After a failure, the keys that the target has acknowledged are still deleted, as in Redis. */
  async run(): Promise<Reply> {
    const failure = await this.#sendKeys();
    const refusals = this.#link.refusals.slice(this.#greetingCount ?? Infinity);
    const accepted = this.#sent.filter((_, at) => refusals[at] === null);
    const kept = this.#request.isCopy ? null : await this.#delete(accepted);
    return kept ?? this.#firstRefusal() ?? failure ?? (this.#sent.length === 0 ? NO_KEY : OK);
  }

  /** Holds one value at a time in memory. Returns the error that has ended it early. */
  async #sendKeys(): Promise<ErrorReply | null> {
    const options = this.#request.replaces ? ['REPLACE'] : [];
    try {
      for (const key of this.#request.keys) {
        if (this.#session.isClosed) break;
        const found = await this.#read(key);
        if (found === null) continue;
        this.#greetingCount ??= await this.#greet();
        this.#sent.push({ key, version: found.version });
        await this.#link.send(['RESTORE', key, String(found.ttlMs), found.dump, ...options]);
      }
      await this.#link.receiveAll();
      return null;
    } catch (error) {
      if (error instanceof ReplyError) return error.reply;
      throw error;
    } finally {
      this.#link.close();
    }
  }

  /** Waits for the replies, because after a refused SELECT the keys would go to database 0. */
  async #greet(): Promise<number> {
    const { credentials, database } = this.#request;
    const link = this.#link;
    await link.open();
    if (credentials.length > 0) await link.send(['AUTH', ...credentials]);
    await link.send(['SELECT', String(database)]);
    await link.receiveAll();
    const refusal = this.#firstRefusal();
    return refusal === null ? link.refusals.length : fail(refusal);
  }

  /** Null if the key is absent. A time to live of 0 means none, as for RESTORE. */
  async #read(key: Buffer): Promise<{ version: number; ttlMs: number; dump: Uint8Array | string } | null> {
    const calls = ['%WATCH', 'PTTL', 'DUMP'].map((name) => this.#callOf(name, key));
    const [versions, leftMs, dump] = repliesOf(await this.#session.submitInBackground({ calls, watched: [] }, 2));
    if (dump === null) return null;
    const [version] = repliesOf(versions ?? null);
    assert(typeof version === 'number' && typeof leftMs === 'number', 'a version and a time to live are numbers');
    assert(typeof dump === 'string' || dump instanceof Uint8Array, 'a dump is a string');
    return { version, ttlMs: leftMs === -1 ? 0 : Math.max(1, leftMs), dump };
  }

  /** Returns the error for the first key that could not be deleted. */
  async #delete(accepted: readonly SentKey[]): Promise<ErrorReply | null> {
    const { database } = this.#session;
    // Of a key that was named twice, the target has the later value.
    const keys = [...new Map(accepted.map((one) => [one.key.toString('latin1'), one])).values()];
    const deleteOne = async ({ key, version }: SentKey): Promise<ErrorReply | null> => {
      const transaction = { calls: [this.#callOf('DEL', key)], watched: [{ database, key, version }] };
      const reply = await this.#session.submitInBackground(transaction);
      // Like EXEC, the transaction has no replies if the watched key has changed.
      return firstErrorOf(reply) ?? (isList(reply) ? null : changedInTransit(key.toString('latin1')));
    };
    let failure: ErrorReply | null = null;
    for (let at = 0; at < keys.length && !this.#session.isClosed; at += DELETIONS_AT_ONCE) {
      const errors = await Promise.all(keys.slice(at, at + DELETIONS_AT_ONCE).map(deleteOne));
      failure ??= firstErrorOf(errors);
    }
    return failure;
  }

  #callOf(name: string, key: Buffer): Call {
    const command = mustExist(dataCommandsByName.get(name), 'a transfer uses only commands that exist');
    return { command, argv: [Buffer.from(name), key], database: this.#session.database };
  }

  #firstRefusal(): ErrorReply | null {
    const reason = this.#link.refusals.find((each) => each !== null);
    return reason === undefined ? null : targetRefused(reason);
  }
}

function isList(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function firstErrorOf(reply: Reply): ErrorReply | null {
  const replies = isList(reply) ? reply : [reply];
  return replies.find((each) => each instanceof ErrorReply) ?? null;
}

/** Throws the first error among them. */
function repliesOf(reply: Reply): readonly Reply[] {
  const error = firstErrorOf(reply);
  if (error !== null) fail(error);
  assert(isList(reply), 'the reply is an array');
  return reply;
}
