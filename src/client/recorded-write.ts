/**
 * Turns calls of ioredis into a write that can be sent several times inside KAHUNA.ONCE.
 *
 * The caller's function gets a connection whose `sendCommand` only collects. Each method of ioredis thus keeps its
 * types, its handling of arguments and `keyPrefix`, and its conversion of the reply, which it gets when the outcome is
 * known.
 */
import type { Command, Redis } from 'ioredis';

export type Word = string | number | Buffer;

const SHAPE = 'The function of once() must send one command, or one multi()…exec(), before its first await';

interface Answer {
  /** As ioredis has read it, without conversions. */
  readonly reply: unknown;
  /** Of the connection, for the conversions that depend on the protocol. */
  readonly condition: Redis['condition'];
}

export interface RecordedWrite<T> {
  readonly firstKey: unknown;
  /** What the caller's function returns. It waits for `resolve` or `reject`. */
  readonly result: Promise<T>;
  /** `terms` are the id and options of KAHUNA.ONCE. */
  readonly send: (redis: Redis, terms: readonly Word[]) => Promise<Answer>;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
}

/** Sends nothing over `model`. @throws TypeError */
export function recordWrite<T>(model: Redis, write: (redis: Redis) => Promise<T>): RecordedWrite<T> {
  const { commands, result } = collect(model, write);
  const names = commands.map(({ name }) => name.toLowerCase());
  const isMulti = names.lastIndexOf('multi') === 0 && names.indexOf('exec') === names.length - 1;
  const last = commands.at(-1);
  if (last === undefined || (isMulti ? names.includes('discard') : names.length > 1 || names[0] === 'multi')) {
    throw new TypeError(SHAPE);
  }
  const writes = isMulti ? commands.slice(1, -1) : commands;
  const answerQueued = (): void => {
    for (const command of commands.slice(0, -1)) command.resolve(Buffer.from('QUEUED'));
  };
  return {
    firstKey: writes.flatMap((command) => command.getKeys())[0],
    result,
    send: async (redis, terms) => {
      const words = writes.map(wordsOf);
      const reply = isMulti ? sendMulti(redis, terms, words) : sendSingle(redis, [...terms, ...words.flat()]);
      return { reply: await reply, condition: redis.condition };
    },
    resolve: ({ reply, condition }) => {
      // ioredis 5 has only one protocol, and lacks the method.
      for (const command of commands) (command as Partial<Command>).setReplyContext?.(condition);
      answerQueued();
      last.resolve(reply);
    },
    reject: (error) => {
      answerQueued();
      last.reject(error);
    },
  };
}

function collect<T>(model: Redis, write: (redis: Redis) => Promise<T>): { commands: Command[]; result: Promise<T> } {
  const commands: Command[] = [];
  let isCollecting = true;
  const collector = Object.assign(Object.create(model) as Redis, {
    options: { ...model.options, enableAutoPipelining: false },
    sendCommand: (command: Command) => {
      if (isCollecting) commands.push(command);
      else command.reject(new TypeError(SHAPE));
      return command.promise;
    },
  });
  try {
    const result = Promise.resolve(write(collector));
    // Nobody may be waiting for these yet when they reject.
    void Promise.allSettled([result, ...commands.map(({ promise }) => promise)]);
    return { commands, result };
  } finally {
    isCollecting = false;
  }
}

/** In upper case, for which ioredis converts neither arguments nor replies a second time. */
function wordsOf(command: Command): [string, ...Word[]] {
  // A command from defineCommand changes from EVALSHA to EVAL when it is written to a socket that is new to it.
  command.toWritable({});
  return [command.name.toUpperCase(), ...(command.args as Word[])];
}

/** In a pipeline, because `callBuffer` loses the name of its command if `enableAutoPipelining` is set. */
async function sendSingle(redis: Redis, words: Word[]): Promise<unknown> {
  const [[error, reply] = []] = (await redis.pipeline().callBuffer('KAHUNA.ONCE', words).exec()) ?? [];
  if (error) throw error;
  return reply;
}

async function sendMulti(
  redis: Redis,
  terms: readonly Word[],
  writes: readonly [string, ...Word[]][],
): Promise<unknown> {
  // The keys have their prefix already.
  const multi = Object.assign(redis.multi(), { options: {} }).callBuffer('KAHUNA.ONCE', ...terms);
  for (const [name, ...args] of writes) multi.callBuffer(name, args);
  const replies = await multi.exec().catch((error: unknown) => {
    // EXECABORT does not say why a command was refused.
    throw (error as { previousErrors?: unknown[] }).previousErrors?.[0] ?? error;
  });
  return replies?.slice(1).map(([error, reply]) => error ?? reply) ?? null;
}
