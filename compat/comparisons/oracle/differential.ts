/** Runs one stream on two servers and finds the first reply that differs. */
import { RespClient } from '../../harness/client.ts';
import type { Deployment } from '../../harness/deployment.ts';
import { type Frame, printable } from '../../harness/resp.ts';
import { differenceOf, EventListener } from './events.ts';
import { SCRIPTS, sha1 } from './generators/scripts.ts';
import { byErrorCode, compareFrames, type Comparison, inTransaction, sameKind } from './comparators.ts';
import { comparisonFor } from './comparison.ts';
import { NoReply, Side } from './side.ts';
import { type ClientIndex, type CommandStep, formatArgs, type ScanStep, type Step, type Stream } from './steps.ts';

export interface Pair {
  readonly oracle: Deployment;
  readonly target: Deployment;
  readonly protocol: 2 | 3;
  /** The node to which client 0 connects; rises by one with each stream. */
  readonly firstNode: number;
  readonly hasSeveralPartitions: boolean;
  /** The oracle is older than Redis 7.2. */
  readonly isOlder: boolean;
  /** Valkey words many errors differently from Redis, whose words Kahuna uses. So only their codes are compared. */
  readonly isValkey: boolean;
}

export class Difference extends Error {
  override readonly name = 'Difference';
}

export interface StreamCounts {
  /** Commands whose replies were compared. */
  readonly commands: number;
  /** Number of these commands that were answered by an error. */
  readonly errors: number;
}

/**
 * A TTL of a millisecond may end while Redis still runs the command or transaction that has set it. So a difference after
 * such a TTL counts only if it occurs this many times in a row.
 */
const ATTEMPTS_WITH_SHORT_TTL = 5;

/** @throws Difference */
export async function runStream(pair: Pair, stream: Stream, attempt = 1): Promise<StreamCounts> {
  const leadership = await leadershipOf(pair.target);
  const sent: Step[] = [];
  try {
    return await runOnBoth(pair, stream, sent);
  } catch (error) {
    // A new leader does not know since when a watched key is absent, and fails such a transaction without need, which
    // is allowed. So a stream only counts if the leader stayed the same.
    if ((await leadershipOf(pair.target)) !== leadership) return runStream(pair, stream, attempt);
    // If a stream has killed a server, the next stream needs a running one, and the last log lines of the ended server
    // are the best clue.
    const lastWords = await pair.target.revive();
    if (lastWords !== '')
      throw new Difference(`${error instanceof Error ? error.message : String(error)}\n    ${lastWords}`);
    if (attempt === ATTEMPTS_WITH_SHORT_TTL || !sent.some(({ args }) => hasShortTtl(args))) throw error;
    console.log(`a stream is repeated, because it differed after a short TTL: ${String(error).split('\n')[0]}`);
    return runStream(pair, stream, attempt + 1);
  }
}

/** Leaders and terms of all partitions, as one text; empty if the server does not tell them. */
async function leadershipOf(target: Deployment): Promise<string> {
  const [endpoint] = target.endpoints;
  if (endpoint === undefined || target.endpoints.length === 1) return '';
  const client = await RespClient.connect({ ...endpoint }).catch(() => null);
  if (client === null) return '';
  try {
    return JSON.stringify(await client.call('KAHUNA.CLUSTER', 'PARTITIONS'), (_, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    );
  } catch {
    return '';
  } finally {
    client.close();
  }
}

/** Adds each step to `sent` when it begins. */
async function runOnBoth(pair: Pair, stream: Stream, sent: Step[]): Promise<StreamCounts> {
  const rotates = stream.delivery === 'rotating';
  const { protocol, firstNode, hasSeveralPartitions } = pair;
  const oracle = await Side.open(pair.oracle, { protocol, firstNode, rotates, hasSeveralPartitions: false });
  const target = await Side.open(pair.target, { protocol, firstNode, rotates, hasSeveralPartitions }).catch(
    (error: unknown) => {
      oracle.close();
      throw new Difference(
        `cannot connect to ${pair.target.name}: ${error instanceof Error ? error.message : String(error)}`,
      );
    },
  );
  const listeners: EventListener[] = [];
  try {
    await Promise.all([oracle.clear(), target.clear()]);
    // A listener would be ended, and counted.
    const isHeard = !stream.steps.some(({ args }) => killsSubscribers(args));
    for (const side of isHeard ? [pair.oracle, pair.target] : []) {
      listeners.push(await EventListener.open(side, firstNode));
    }
    const run = new StreamRun(oracle, target, pair.isValkey);
    const isWhole = await runParts(run, parts(stream), sent);
    run.checkUnsolicited();
    if (isWhole && isHeard) {
      const isComparable = pair.isOlder && stream.steps.some(({ args }) => claims(args)) ? isNoNewConsumer : () => true;
      await compareEvents(listeners, pair.target.endpoints.length === 1, isComparable);
    }
    return { commands: run.commands, errors: run.errors };
  } catch (error) {
    if (error instanceof NoReply) throw new Difference(error.message);
    throw error;
  } finally {
    for (const listener of listeners) listener.close();
    oracle.close();
    target.close();
  }
}

function killsSubscribers(args: readonly string[]): boolean {
  const words = args.map((word) => word.toUpperCase());
  return words.includes('CLIENT') && words.includes('KILL') && words.includes('PUBSUB');
}

/** Before Redis 7.2 such a command creates its consumer only if it claims something. */
function claims([name = '']: readonly string[]): boolean {
  return /^X(AUTO)?CLAIM$/i.test(name);
}

function isNoNewConsumer(event: string): boolean {
  return !event.includes('xgroup-createconsumer');
}

async function compareEvents(
  listeners: readonly EventListener[],
  isOrdered: boolean,
  isComparable: (event: string) => boolean,
): Promise<void> {
  const heard = await Promise.all(listeners.map((listener) => listener.heard()));
  const [redis = [], kahuna = []] = heard.map((events) => events.filter(isComparable));
  const difference = differenceOf(redis, kahuna, isOrdered);
  if (difference !== null) throw new Difference(difference);
}

/** False if the servers could not be compared to the end. */
async function runParts(run: StreamRun, all: readonly Step[][], sent: Step[]): Promise<boolean> {
  try {
    for (const part of all) {
      sent.push(...part);
      await run.part(part);
    }
    return true;
  } catch (error) {
    if (!(error instanceof Incomparable)) throw error;
    return false;
  }
}

/** Both servers were right so far, but their data may differ from here on. */
class Incomparable extends Error {
  override readonly name = 'Incomparable';
}

/**
 * Groups of steps that are sent in one write: single steps, or consecutive steps of one client that need no wait in
 * between.
 */
function parts(stream: Stream): Step[][] {
  const result: Step[][] = [];
  let open: CommandStep[] = [];
  let expirySeen = false;
  const close = (): void => {
    if (open.length > 0) result.push(open);
    open = [];
  };
  for (const step of stream.steps) {
    if (stream.delivery !== 'pipelined' || step.kind === 'scan') {
      close();
      result.push([step]);
      continue;
    }
    if (open[0] !== undefined && open[0].client !== step.client) close();
    open.push(step);
    expirySeen ||= mustSettle(step.args);
    if (mustSettle(step.args) || (expirySeen && isExec(step.args))) close();
  }
  close();
  return result;
}

class StreamRun {
  readonly #oracle: Side;
  readonly #target: Side;
  readonly #comparesErrorCodes: boolean;
  /** The comparisons of the commands that MULTI has queued, by client; null outside of MULTI. */
  readonly #queued: [Comparison[] | null, Comparison[] | null] = [null, null];
  /** True if a queued command makes a key expire within milliseconds, by client. */
  readonly #expiryQueued: [boolean, boolean] = [false, false];
  #expirySeen = false;
  #mayHaveChangedUnseen = false;
  commands = 0;
  errors = 0;

  constructor(oracle: Side, target: Side, comparesErrorCodes: boolean) {
    this.#oracle = oracle;
    this.#target = target;
    this.#comparesErrorCodes = comparesErrorCodes;
  }

  async part(steps: readonly Step[]): Promise<void> {
    const [first] = steps;
    if (first === undefined) return;
    if (first.kind === 'scan' && this.#queued[first.client] === null) {
      await this.#scan(first);
      return;
    }
    const commands = steps.map((step) =>
      step.kind === 'scan' ? ['SCAN', '0', ...step.args, 'COUNT', '100000'] : step.args,
    );
    const [expected, actual] = await Promise.all([
      this.#oracle.sendAll(first.client, commands),
      this.#target.sendAll(first.client, commands),
    ]);
    this.#mayHaveChangedUnseen ||= commands.some(mayChangeUnseen);
    for (const [index, args] of commands.entries()) {
      const [oracleFrame, targetFrame] = [expected[index], actual[index]];
      if (oracleFrame === undefined || targetFrame === undefined) throw new Difference('a reply is missing');
      this.#compare(first.client, args, oracleFrame, targetFrame);
    }
    await this.#settle(commands);
  }

  checkUnsolicited(): void {
    const [expected, actual] = [this.#oracle.unsolicited().join(' '), this.#target.unsolicited().join(' ')];
    if (expected !== actual) {
      throw new Difference(`pushed beside the replies\n    redis:  ${expected}\n    ${this.#target.name}: ${actual}`);
    }
  }

  #compare(client: ClientIndex, args: readonly string[], oracle: Frame, target: Frame): void {
    this.commands += 1;
    if (oracle.value.type === 'error') this.errors += 1;
    const problem = compareFrames(oracle, target, this.#comparison(client, args, oracle));
    if (problem !== null) {
      if (this.#mayHaveChangedUnseen && isFailedExec(oracle, target)) throw new Incomparable();
      throw new Difference(
        `${formatArgs(args)}\n    redis:  ${printable(oracle.raw)}\n    ${this.#target.name}: ${printable(target.raw)}\n    (${problem})`,
      );
    }
  }

  /**
   * The comparison for a command, or for the commands that EXEC runs. Follows the state of the transaction by the
   * oracle's replies.
   */
  #comparison(client: ClientIndex, args: readonly string[], oracle: Frame): Comparison {
    const whole = comparisonFor(args, this.#oracle.name);
    const own = this.#comparesErrorCodes ? byErrorCode(whole) : whole;
    const queued = this.#queued[client];
    const name = (args[0] ?? '').toUpperCase();
    if (queued === null) {
      if (name === 'MULTI' && oracle.value.type === 'simple') this.#queued[client] = [];
      return own;
    }
    if (oracle.value.type === 'simple' && oracle.value.text === 'QUEUED') {
      // EXEC cannot wait for an expiry in its middle: Redis still counts a key that has expired there, Kahuna does not.
      queued.push(this.#expiryQueued[client] && countsKeys(args) ? sameKind : own);
      this.#expiryQueued[client] ||= mustSettle(args);
      return own;
    }
    // If EXEC has the wrong number of arguments, the transaction stays open.
    const isArityError = oracle.value.type === 'error' && oracle.value.text.startsWith('ERR wrong number of arguments');
    if (['EXEC', 'DISCARD', 'RESET'].includes(name) && !isArityError) {
      this.#queued[client] = null;
      this.#expiryQueued[client] = false;
    }
    return name === 'EXEC' ? inTransaction(queued) : own;
  }

  async #scan(step: ScanStep): Promise<void> {
    const [expected, actual] = await Promise.all([
      this.#oracle.scan(step.client, step.args),
      this.#target.scan(step.client, step.args),
    ]);
    this.commands += 1;
    if (expected !== actual) {
      throw new Difference(
        `SCAN … ${formatArgs(step.args)}\n    redis:  ${expected}\n    ${this.#target.name}: ${actual}`,
      );
    }
  }

  async #settle(commands: readonly (readonly string[])[]): Promise<void> {
    if (commands.some(mustSettle)) this.#expirySeen = true;
    const last = commands.at(-1) ?? [];
    if (this.#expirySeen && (mustSettle(last) || isExec(last))) {
      await Promise.all([this.#oracle.settle(), this.#target.settle()]);
    }
  }
}

/**
 * A BITFIELD whose operations all overflow and FAIL creates or lengthens the string all the same. Redis does not notify
 * clients that watch the key (nor its replicas: bitops.c signals only changed fields), so its EXEC runs; Kahuna's
 * fails. The same is true of changes to the consumer groups of a stream.
 */
function mayChangeUnseen(args: readonly string[]): boolean {
  const [name = '', second = ''] = args;
  switch (name.toUpperCase()) {
    case 'BITFIELD':
      return args.some((arg) => arg.toUpperCase() === 'FAIL');
    case 'XGROUP':
    case 'XREADGROUP':
    case 'XACK':
    case 'XCLAIM':
    case 'XAUTOCLAIM':
    case 'XSETID':
      return true;
    case 'EVAL':
      return GROWING_SCRIPTS.includes(second);
    case 'EVALSHA':
      return GROWING_SCRIPTS.some((script) => sha1(script) === second.toLowerCase());
    default:
      return false;
  }
}

const GROWING_SCRIPTS = SCRIPTS.filter((script) => script.includes(`'FAIL'`));

function isFailedExec(oracle: Frame, target: Frame): boolean {
  return oracle.value.type === 'array' && target.value.type === 'null';
}

function countsKeys(args: readonly string[]): boolean {
  const [name = '', second = ''] = args;
  switch (name.toUpperCase()) {
    case 'DBSIZE':
      return true;
    case 'EVAL':
    case 'EVAL_RO':
      return COUNTING_SCRIPTS.includes(second);
    case 'EVALSHA':
    case 'EVALSHA_RO':
      return COUNTING_SCRIPTS.some((script) => sha1(script) === second.toLowerCase());
    default:
      return false;
  }
}

const COUNTING_SCRIPTS = SCRIPTS.filter((script) => script.includes(`'dbsize'`));

/** True for EXEC, which runs the queued commands. */
function isExec(args: readonly string[]): boolean {
  return (args[0] ?? '').toUpperCase() === 'EXEC';
}

/**
 * True if a key of the command expires within milliseconds, or has expired and may still be counted by DBSIZE. Both
 * servers must have deleted it before the next command.
 */
function mustSettle(args: readonly string[]): boolean {
  return (
    hasShortTtl(args) || hasOption(args, 'EXAT', ['1', '1000000000']) || hasOption(args, 'PXAT', ['1', '1000000000000'])
  );
}

const SHORT_TTLS = ['1', '2'];

function hasShortTtl(args: readonly string[]): boolean {
  return /^(PSETEX|PEXPIRE)$/i.test(args[0] ?? '')
    ? SHORT_TTLS.includes(args[2] ?? '')
    : hasOption(args, 'PX', SHORT_TTLS);
}

/** True for a SET or GETEX that has the option with one of the values. */
function hasOption(args: readonly string[], option: string, values: readonly string[]): boolean {
  if (!/^(SET|GETEX)$/i.test(args[0] ?? '')) return false;
  return args.some((word, at) => word.toUpperCase() === option && values.includes(args[at + 1] ?? ''));
}
