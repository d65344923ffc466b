/** The context of a sub-command: the server, and output for people or as JSON. */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import type { RedisOptions } from 'ioredis';
import { messageOf } from '../../base/errors.ts';
import type { CommandClient } from '../../node/command-client.ts';
import { ErrorReply, fieldsOf, NullArray, type Reply } from '../../resp/reply.ts';
import { connectCli, isPasswordMissing, LoginRefused, latin1, PASSWORD_ADVICE, utf8 } from '../cli-connection.ts';
import { formatJson } from '../cli-format.ts';
import type { CliOptions } from '../cli-options.ts';
import { Failure, type Output } from '../cli-outcome.ts';
import { readTlsOptions } from '../cli-tls.ts';
import { cell, fieldTable, mapOf, type Row, rowTable } from './tables.ts';

export interface ToolHost {
  readonly output: Output;
  /** With the present login and database. */
  options(): CliOptions;
  /** Aborted by Ctrl-C at the prompt, and by the key that `quitOnKey` waits for. */
  signal(): AbortSignal;
  connection(): Promise<CommandClient>;
  /** Says what to print if the sub-command stays silent for long; null for nothing. */
  expect?(notice: string | null): void;
  /** Lets the key q abort the signal, until the returned function is called. Undefined without a keyboard. */
  quitOnKey?(): (() => void) | undefined;
}

export type Word = string | number;

/** The owner of a shared lock has at most 256 bytes. */
const HOST_NAME_LENGTH_MAX = 64;

/** Tells an operator which process holds a lock. */
export function processLabel(): string {
  return `${hostname().slice(0, HOST_NAME_LENGTH_MAX)}:${process.pid}`;
}

/** It is random, because two programs with the same owner would both get the lock. */
export function createOwner(): string {
  return `${processLabel()}:${randomBytes(6).toString('hex')}`;
}

export class ToolContext {
  readonly host: ToolHost;
  /** Holds the locks and permits that are taken without --owner. All lines of a prompt or a pipe have the same one. */
  readonly owner: string;
  /** Set before the action runs. */
  isJson = false;
  /** Never renewed within a sub-command: the rest of a transaction must not run without its beginning. */
  #connection: Promise<CommandClient> | null = null;

  constructor(host: ToolHost, owner = createOwner()) {
    this.owner = owner;
    this.host = host;
  }

  /**
   * For sub-commands that connect with ioredis. A trial connection gives them the advice and exit codes of the others.
   */
  readonly reachServer = async (): Promise<RedisOptions> => {
    const options = { database: 0, mustLogIn: true, signal: this.host.signal() };
    (await connectCli(this.host.options(), options)).close();
    return this.server();
  };

  server(): RedisOptions {
    const { host, port, user, password, tls } = this.host.options();
    return {
      host,
      port,
      ...(password === '' ? {} : { username: user, password }),
      ...(tls === undefined ? {} : { tls: readTlsOptions(tls, host) }),
    };
  }

  /** Sends the words as UTF-8. Throws if the reply is an error. */
  call(...words: readonly Word[]): Promise<Reply> {
    return this.callBytes(words.map((word) => latin1(String(word))));
  }

  /** The same for words with one character per byte. */
  async callBytes(words: readonly string[]): Promise<Reply> {
    return mustSucceed(await this.replyTo(words));
  }

  /** As `callBytes`, but returns an error reply. */
  async replyTo(words: readonly string[]): Promise<Reply> {
    this.#connection ??= this.host.connection().catch((error: unknown) => {
      throw error instanceof LoginRefused ? error : new Failure('disconnected', messageOf(error));
    });
    return (await this.#connection).call(words);
  }

  /** Rejects at Ctrl-C. */
  pause(ms: number): Promise<void> {
    return pause(ms, undefined, { signal: this.host.signal() });
  }

  /** Runs work whose normal end is Ctrl-C. */
  async untilInterrupted(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!this.host.signal().aborted) throw error;
    }
  }

  print(text: string): void {
    this.host.output.print(latin1(text));
  }

  show(reply: Reply, forPeople = (): string => `${cell(reply)}\n`): void {
    this.host.output.print(this.isJson ? formatJson(reply) : latin1(forPeople()));
  }

  /** JSON has all fields, the table only `columns`. */
  showRows(rows: readonly Row[], columns: readonly string[]): void {
    this.show(rows.map(mapOf), () => rowTable(rows, columns));
  }

  showFields(reply: Reply): void {
    const row = fieldsOf(reply);
    this.show(mapOf(row), () => fieldTable(row));
  }
}

export function mustSucceed(reply: Reply): Reply {
  if (isPasswordMissing(reply)) throw new LoginRefused(PASSWORD_ADVICE);
  if (reply instanceof ErrorReply) throw new Error(utf8(reply.text));
  return reply instanceof NullArray ? null : reply;
}

/** For replies in which nil or 0 means no. */
export function unlessDeclined(reply: Reply, reason: string): Reply {
  if (reply === null || reply === 0) throw new Failure('declined', reason);
  return reply;
}
