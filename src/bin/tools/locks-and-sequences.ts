/** `locks` and `sequences`: KAHUNA.LOCK and KAHUNA.SEQ. */
import type { Command } from 'commander';
import { messageOf } from '../../base/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { fieldsOf } from '../cli-docs.ts';
import { addTool, given, readDuration, readInteger } from './arguments.ts';
import { type ToolContext, unlessDeclined } from './context.ts';
import { limitOption, listNames, PAGE_COUNT } from './listing.ts';
import type { Row } from './tables.ts';

const LOCK = 'KAHUNA.LOCK';
const SEQ = 'KAHUNA.SEQ';
const NOT_HELD = 'this owner does not hold the lock';
/** Commands at the end of a longer pipeline wait so long that they fill the slow log. */
const PIPELINE_COUNT = 16;

interface LockFlags {
  readonly ephemeral?: true;
}

interface Lease extends LockFlags {
  readonly owner: string;
  readonly ttl: number;
  readonly wait?: number;
}

export function addLockCommands(program: Command, context: ToolContext): void {
  const group = program.command('locks').description('list, take and release locks');
  const call = ({ ephemeral }: LockFlags, ...words: readonly (string | number)[]): Promise<Reply> =>
    context.call(LOCK, ...words, ...classWords(ephemeral));
  const addOwned = (usage: string, description: string): Command =>
    addTool(group, usage, description).requiredOption('--owner <name>', 'who holds the lock');
  const addLeased = (usage: string, description: string): Command =>
    addOwned(usage, description).requiredOption('--ttl <duration>', 'the lease, such as 30s', readDuration);
  addList(group, context, {
    family: LOCK,
    detail: 'INFO',
    columns: ['owner', 'token', 'ttl', 'waiters', 'acquired-at'],
  });
  addTool(group, 'info <resource>', 'show who holds a lock').action(async (resource: string, flags: LockFlags) => {
    context.showFields(unlessDeclined(await call(flags, 'INFO', resource), 'the lock is free'));
  });
  addLeased('acquire <resource...>', 'take all of the locks or none, and print their fencing tokens')
    .option('--wait <duration>', 'wait in the queue for at most this long', readDuration)
    .action(async (resources: string[], flags: Lease) => {
      const { owner, ttl, wait } = flags;
      const verb = resources.length === 1 ? ['ACQUIRE'] : ['MACQUIRE', resources.length];
      if (wait !== undefined) context.host.expect?.('waiting for the lock');
      const reply = await call(flags, ...verb, ...resources, owner, ...given({ PX: ttl, WAIT: wait }));
      context.show(unlessDeclined(reply, 'another owner holds the lock'));
    });
  addLeased('extend <resource>', 'renew a lease').action(async (resource: string, flags: Lease) => {
    context.show(unlessDeclined(await call(flags, 'EXTEND', resource, flags.owner, 'PX', flags.ttl), NOT_HELD));
  });
  addOwned('release <resource>', 'release a lock').action(async (resource: string, flags: Omit<Lease, 'ttl'>) => {
    context.show(unlessDeclined(await call(flags, 'RELEASE', resource, flags.owner), NOT_HELD));
  });
  addTool(group, 'token <resource>', 'print the highest token ever granted').action(
    async (resource: string, flags: LockFlags) => {
      context.show(await call(flags, 'TOKEN', resource));
    },
  );
  for (const tool of group.commands) tool.option('--ephemeral', 'use the locks that are kept in memory only');
}

function classWords(ephemeral: true | undefined): readonly string[] {
  return ephemeral ? ['EPHEMERAL'] : [];
}

export function addSequenceCommands(program: Command, context: ToolContext): void {
  const group = program.command('sequences').description('list, create and draw from sequences');
  const addDraw = (usage: string, description: string): Command =>
    addTool(group, usage, description).option(
      '--idempotency <id>',
      'idempotency id: a retry with the same id gets the same values',
    );
  addList(group, context, { family: SEQ, detail: 'GET', columns: ['current', 'increment', 'max', 'updated-at'] });
  addTool(group, 'get <name>', 'show a sequence').action(async (name: string) => {
    context.showFields(
      unlessDeclined(await context.call(SEQ, 'GET', name).catch(nullIfGone), 'there is no such sequence'),
    );
  });
  addTool(group, 'create <name>', 'make a sequence')
    .option('--start <n>', 'the value before the first', readInteger)
    .option('--increment <n>', 'the step', readInteger)
    .option('--max <n>', 'the highest value', readInteger)
    .action(async (name: string, { start, increment, max }: { start?: string; increment?: string; max?: string }) => {
      context.show(await context.call(SEQ, 'CREATE', name, ...given({ START: start, INCREMENT: increment, MAX: max })));
    });
  addDraw('next <name>', 'take the next value').action(async (name: string, flags: { idempotency?: string }) => {
    context.show(await context.call(SEQ, 'NEXT', name, ...given({ IDEMPOTENCY: flags.idempotency })));
  });
  addDraw('reserve <name>', 'take several values, and print the first and the last')
    .argument('<count>', 'how many', readInteger)
    .action(async (name: string, count: string, flags: { idempotency?: string }) => {
      context.show(await context.call(SEQ, 'RESERVE', name, count, ...given({ IDEMPOTENCY: flags.idempotency })));
    });
  addTool(group, 'delete <name>', 'delete a sequence').action(async (name: string) => {
    context.show(unlessDeclined(await context.call(SEQ, 'DELETE', name), 'there is no such sequence'));
  });
}

/** `detail` is the subcommand of `family` that describes one name. */
function addList(
  group: Command,
  context: ToolContext,
  { family, detail, columns }: { family: string; detail: string; columns: readonly string[] },
): void {
  const describe = async (name: string, inClass: readonly string[]): Promise<Row[]> => {
    const reply = await context.callBytes([family, detail, name, ...inClass]).catch(nullIfGone);
    // It may have gone since it was listed.
    return reply === null ? [] : [new Map<string, Reply>([['name', name], ...fieldsOf(reply)])];
  };
  addTool(group, 'list', `list the ${group.name()} (default)`)
    .option('--match <pattern>', 'only names that match, such as job:*')
    .addOption(limitOption())
    .action(async ({ match, limit, ephemeral }: LockFlags & { match?: string; limit: number }) => {
      const inClass = classWords(ephemeral);
      const filter = [...given({ MATCH: match, COUNT: PAGE_COUNT }), ...inClass];
      const names = await listNames(context, limit, (cursor) => context.call(family, 'LIST', cursor, ...filter));
      const rows: Row[] = [];
      while (names.length > 0)
        rows.push(
          ...(await Promise.all(names.splice(0, PIPELINE_COUNT).map((name) => describe(name, inClass)))).flat(),
        );
      context.showRows(rows, ['name', ...columns]);
    });
}

function nullIfGone(error: unknown): null {
  if (messageOf(error).startsWith('NOSEQ')) return null;
  throw error;
}
