/** `locks run`: runs a command while it holds a lock or permits. `kahuna/client` waits, renews and changes nodes. */
import { constants } from 'node:os';
import { type Command, Option } from 'commander';
import { messageOf } from '../../base/errors.ts';
import { KahunaError } from '../../client/errors.ts';
import { acquirePermits } from '../../client/fair-semaphore.ts';
import { PERMITS_MAX, TTL_MS_MAX } from '../../client/limits.ts';
import { acquireLock, type Lock } from '../../client/lock.ts';
import type { Route } from '../../client/route.ts';
import { onAbort } from '../../client/waiting.ts';
import { Failure } from '../cli-outcome.ts';
import { type HostAndPort, leaseOption, readAddresses, readCountUpTo, readDuration } from './arguments.ts';
import { splitAtSeparator } from './command-tree.ts';
import { processLabel, type ToolContext } from './context.ts';
import { inheritedDescriptors, wasHangupIgnored } from './inheritance.ts';
import { GRACE_SHARE, LeaseGuard } from './lease-guard.ts';
import { openRoute } from './node-route.ts';
import { type CommandEnd, type Invocation, ProcessTree } from './process-tree.ts';

/** A shorter lease leaves a command no time to end. */
const TTL_MS_MIN = 1_000;
const FORWARDED: readonly NodeJS.Signals[] = [
  'SIGHUP',
  'SIGINT',
  'SIGQUIT',
  'SIGTERM',
  'SIGUSR1',
  'SIGUSR2',
  'SIGWINCH',
];
/** A shell reports the end by a signal as this plus the signal's number. */
const SIGNAL_EXIT_BASE = 128;
const USAGE = 'locks run RESOURCE [options] -- COMMAND [ARGUMENT…]';

interface RunFlags {
  readonly ttl: number;
  readonly wait?: number;
  readonly atLeast?: number;
  readonly nohup?: true;
  readonly nodes?: readonly HostAndPort[];
  readonly shared?: true;
  readonly limit?: number;
  readonly permits?: number;
  readonly ephemeral?: true;
}

export function addRunCommand(locks: Command, context: ToolContext): void {
  const readPermits = (text: string): number => readCountUpTo(text, PERMITS_MAX);
  locks
    .command('run <resource> <command...>')
    .usage('<resource> [options] -- <command...>')
    .description('run a command while holding a lock, with the fencing token in KAHUNA_LOCK_TOKEN')
    .addOption(leaseOption())
    .option('--wait <duration>', 'wait in the queue for at most this long (default: no limit)', readDuration)
    .option('--at-least <duration>', 'leave the lock held for this long, even if the command ends sooner', readDuration)
    .option('--nohup', 'ignore SIGHUP instead of passing it to the command')
    .option('--nodes <list>', 'host:port of several nodes, separated by commas, instead of -h and -p', readAddresses)
    .addOption(new Option('--shared', 'share the lock with others who also ask for that').conflicts('limit'))
    .option('--limit <n>', 'use a semaphore with this many permits', readPermits)
    .option('--permits <n>', 'how many of them to take (default: 1)', readPermits)
    .option('--ephemeral', 'use the locks that are kept in memory only')
    .action(async (resource: string, command: string[], flags: RunFlags, tool: Command) => {
      if (splitAtSeparator(tool, locks.args.slice(1))?.operandCount !== 1) tool.error(`error: the usage is ${USAGE}`);
      const objection = objectionTo(resource, command, flags);
      if (objection !== null) tool.error(`error: ${objection}`);
      // At the prompt and in a pipe, this program reads the standard input that the command would get.
      if (context.host.options().command.length === 0) tool.error('error: locks run works only on the command line');
      const end = await run(context, resource, command, flags);
      process.exitCode = 'code' in end ? end.code : SIGNAL_EXIT_BASE + constants.signals[end.signal];
      // A shell ends its script after Ctrl-C only if the program has ended by that signal.
      if ('signal' in end && end.signal === 'SIGINT') process.kill(process.pid, 'SIGINT');
    });
  locks.hook('preSubcommand', (_locks, tool) => {
    const split = tool.name() === 'acquire' ? splitAtSeparator(tool, locks.args.slice(1)) : null;
    // Names that look like options need the separator, and no command begins with a hyphen.
    if (split === null || split.operandCount === 0 || split.rest[0]?.startsWith('-') !== false) return;
    tool.error(`error: locks acquire runs no command; use ${USAGE}`);
  });
}

function objectionTo(resource: string, [file]: readonly string[], flags: RunFlags): string | null {
  const { ttl, atLeast = 0, limit, permits } = flags;
  if (resource === '') return 'the resource must not be empty';
  if (file === '') return 'the command must not be empty';
  if (ttl < TTL_MS_MIN || ttl > TTL_MS_MAX) return '--ttl must be from 1s to 1d';
  if (atLeast > TTL_MS_MAX) return '--at-least must be at most 1d';
  return permits !== undefined && permits > (limit ?? 0) ? '--permits needs a --limit that is at least as high' : null;
}

async function run(
  { host }: ToolContext,
  resource: string,
  command: readonly string[],
  flags: RunFlags,
): Promise<CommandEnd> {
  const invocation = { command, descriptors: inheritedDescriptors() };
  const ignoresHangup = flags.nohup ?? wasHangupIgnored();
  if (ignoresHangup) process.on('SIGHUP', () => undefined);
  const forwarded = FORWARDED.filter((signal) => signal !== 'SIGHUP' || !ignoresHangup);
  const options = host.options();
  const route = await openRoute(options, flags.nodes ?? [{ host: options.host, port: options.port }]);
  try {
    host.expect?.(flags.limit === undefined ? 'waiting for the lock' : 'waiting for the permits');
    const lock = await take(route, resource, flags);
    host.expect?.(null);
    try {
      const { end, survivors } = await runHolding(lock, flags.ttl, invocation, forwarded);
      const warning = `these processes of the command could not be stopped, and still run: ${survivors.join(', ')}`;
      if (end === 'lost') {
        const outcome = survivors.length > 0 ? `; ${warning}` : ', so the command was stopped';
        throw new Failure('lockLost', `the lock was lost or could not be renewed${outcome}`);
      }
      if (survivors.length > 0) host.output.warn(warning);
      return end;
    } finally {
      await lock.release();
    }
  } finally {
    route.close();
  }
}

async function take(route: Route, resource: string, flags: RunFlags): Promise<Lock> {
  const { ttl: ttlMs, wait: waitMs = Infinity, shared: isShared, ephemeral: isEphemeral, limit, permits } = flags;
  const options = { ttlMs, waitMs, isEphemeral, label: processLabel(), holdMsMin: flags.atLeast };
  try {
    if (limit === undefined) return await acquireLock(route, resource, { ...options, isShared });
    return await acquirePermits(route, resource, { ...options, limit, permits });
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    if (error.code !== 'BUSY') throw new Failure('disconnected', error.message);
    const reason = limit === undefined ? 'another owner holds the lock' : 'too few permits are free';
    throw new Failure('declined', `${reason}; the command was not run`);
  }
}

/**
 * Settles when all processes of the command have ended, except the `survivors` of SIGKILL. Nothing is printed before
 * that, because a full pipe would block this program, and with it the guard.
 */
async function runHolding(
  lock: Lock,
  ttlMs: number,
  invocation: Invocation,
  forwarded: readonly NodeJS.Signals[],
): Promise<{ readonly end: CommandEnd | 'lost'; readonly survivors: readonly number[] }> {
  const env = { ...process.env, KAHUNA_LOCK_NAME: lock.resource, KAHUNA_LOCK_TOKEN: String(lock.token) };
  let processTree: ProcessTree | undefined;
  const forward = (signal: NodeJS.Signals): void => processTree?.forward(signal);
  // Ctrl-Z would stop the renewals, but not the command.
  const keepRunning = (): void => undefined;
  for (const signal of forwarded) process.on(signal, forward);
  process.on('SIGTSTP', keepRunning);
  try {
    processTree = await ProcessTree.start(invocation, env).catch((error: unknown) => {
      throw startFailure(invocation.command[0] ?? '', error);
    });
    const guard = new LeaseGuard(lock, ttlMs, processTree);
    const lost = new Promise<'lost'>((resolve) => onAbort(lock.signal, () => resolve('lost')));
    const end = await Promise.race([processTree.ended, lost]);
    // Reading the signal checks the clock, in case this process was paused while the command ended.
    const isLost = lock.signal.aborted || guard.hasStopped;
    const graceMs = lock.signal.aborted ? 0 : ttlMs * GRACE_SHARE;
    const survivors = await processTree.close(graceMs).finally(() => guard.close());
    return { end: isLost ? 'lost' : end, survivors };
  } finally {
    for (const signal of forwarded) process.off(signal, forward);
    process.off('SIGTSTP', keepRunning);
  }
}

function startFailure(file: string, error: unknown): Failure {
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT' && 'path' in error && error.path === file) {
    return new Failure('commandNotFound', `${file}: command not found`);
  }
  return new Failure('commandNotStarted', `cannot run ${file}: ${messageOf(error)}`);
}
