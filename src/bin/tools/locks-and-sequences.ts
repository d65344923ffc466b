/** `locks`, `semaphores` and `sequences`: KAHUNA.LOCK, KAHUNA.SEMAPHORE and KAHUNA.SEQ. */
import { type Command, Option } from 'commander';
import { messageOf } from '../../base/errors.ts';
import { showDuration } from '../../config/kinds.ts';
import { fieldsOf, type Reply } from '../../resp/reply.ts';
import { addTool, given, leaseOption, readDuration, readInteger } from './arguments.ts';
import { type ToolContext, unlessDeclined, type Word } from './context.ts';
import { limitOption, listNames, PAGE_COUNT } from './listing.ts';
import { addRunCommand } from './locks-run.ts';
import { fieldTable, mapOf, type Row, rowsOf, rowTable } from './tables.ts';

const LOCK = 'KAHUNA.LOCK';
const SEMAPHORE = 'KAHUNA.SEMAPHORE';
const SEQ = 'KAHUNA.SEQ';
const HOLDER_COLUMNS = ['owner', 'token', 'permits', 'ttl', 'acquired-at', 'address', 'client-name'];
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

interface LeaseFamily {
  readonly family: string;
  readonly noun: string;
  readonly argument: string;
  /** The fields of INFO that the list shows. */
  readonly columns: readonly string[];
}

const LOCKS: LeaseFamily = {
  family: LOCK,
  noun: 'lock',
  argument: '<resource>',
  columns: ['owner', 'token', 'ttl', 'waiters', 'acquired-at', 'mode', 'holders', 'kind', 'address', 'client-name'],
};

const SEMAPHORES: LeaseFamily = {
  family: SEMAPHORE,
  noun: 'semaphore',
  argument: '<name>',
  columns: ['limit', 'used', 'available', 'holders', 'waiters'],
};

export function addLockCommands(program: Command, context: ToolContext): void {
  const parent = program.command('locks').description('list, take and release locks, or run a command under one');
  addLeaseTools(parent, context, LOCKS, (addOwned) =>
    addOwned('acquire <resource...>', 'take all of the locks or none, and print their fencing tokens')
      .option('--shared', 'share the locks with others who also ask for that')
      .action(async (resources: string[], flags: Lease & { readonly shared?: true }) => {
        const verb = resources.length === 1 ? ['ACQUIRE'] : ['MACQUIRE', resources.length];
        const mode = flags.shared ? ['SHARED'] : [];
        if (flags.wait !== undefined) context.host.expect?.('waiting for the lock');
        const reply = await context.call(LOCK, ...verb, ...resources, ...leaseWords(flags), ...mode);
        context.show(unlessDeclined(reply, 'another owner holds the lock'));
      }),
  );
  addRunCommand(parent, context);
}

export function addSemaphoreCommands(program: Command, context: ToolContext): void {
  const parent = program.command('semaphores').description('list semaphores, and take and release their permits');
  addLeaseTools(parent, context, SEMAPHORES, (addOwned) =>
    addOwned('acquire <name>', 'take permits, and print their fencing token')
      .requiredOption('--limit <n>', 'how many permits the semaphore has', readInteger)
      .option('--permits <n>', 'how many to take (default: 1)', readInteger)
      .action(async (name: string, flags: Lease & { readonly limit: string; readonly permits?: string }) => {
        const counts = given({ LIMIT: flags.limit, PERMITS: flags.permits });
        if (flags.wait !== undefined) context.host.expect?.('waiting for the permits');
        const reply = await context.call(SEMAPHORE, 'ACQUIRE', name, ...leaseWords(flags), ...counts);
        context.show(unlessDeclined(reply, 'too few permits are free, or others wait for them'));
      }),
  );
}

/** Adds what locks and semaphores have in common. `addAcquire` adds the subcommand in which they differ. */
function addLeaseTools(
  parent: Command,
  context: ToolContext,
  { family, noun, argument, columns }: LeaseFamily,
  addAcquire: (addOwned: (usage: string, description: string) => Command) => Command,
): void {
  const notHeld = `this owner does not hold the ${noun}`;
  const notHeldBy = (owner: string): string =>
    owner === context.owner ? `${notHeld}; if another run of kahuna-cli acquired it, give its --owner` : notHeld;
  const call = ({ ephemeral }: LockFlags, ...words: readonly Word[]): Promise<Reply> =>
    context.call(family, ...words, ...classWords(ephemeral));
  const addOwned = (usage: string, description: string): Command =>
    addTool(parent, usage, description).addOption(
      new Option('--owner <name>', `who holds the ${noun}`).default(context.owner, 'unique to this run of kahuna-cli'),
    );
  const addHeld = (usage: string, description: string): Command =>
    addOwned(usage, description).hook('preAction', (tool) => {
      // A run for a single command cannot have acquired anything.
      if (isDefault(tool, 'owner') && context.host.options().command.length > 0)
        tool.error(`error: give the --owner that acquire has printed; ${parent.name()} info shows it too`);
    });
  addList(parent, context, { family, detail: 'INFO', columns });
  addTool(parent, `info ${argument}`, `show who holds a ${noun}`).action(async (name: string, flags: LockFlags) => {
    const row = fieldsOf(unlessDeclined(await call(flags, 'INFO', name), `the ${noun} is free`));
    const holders = row.has('holders') ? `\n${rowTable(rowsOf(row.get('holders')), HOLDER_COLUMNS)}` : '';
    context.show(forJson(row), () => fieldTable(forTable(row)) + holders);
  });
  addAcquire(addOwned)
    .addOption(leaseOption())
    .option('--wait <duration>', 'wait in the queue for at most this long', readDuration)
    .hook('postAction', (tool) => {
      const { owner, ttl } = tool.opts<Lease>();
      if (isDefault(tool, 'owner') || isDefault(tool, 'ttl'))
        context.host.output.warn(`acquired with --owner ${owner} --ttl ${showDuration(ttl)}`);
    });
  // A default could shorten the lease.
  addHeld(`extend ${argument}`, 'renew a lease')
    .requiredOption('--ttl <duration>', 'the lease, such as 30s', readDuration)
    .action(async (name: string, flags: Lease) => {
      context.show(
        unlessDeclined(await call(flags, 'EXTEND', name, flags.owner, 'PX', flags.ttl), notHeldBy(flags.owner)),
      );
    });
  addHeld(`release ${argument}`, `release a ${noun}`).action(async (name: string, flags: Omit<Lease, 'ttl'>) => {
    context.show(unlessDeclined(await call(flags, 'RELEASE', name, flags.owner), notHeldBy(flags.owner)));
  });
  addTool(parent, `break ${argument}`, `take a ${noun} from its holders, and fence them`)
    .option('--owner <name>', 'only from this holder')
    .action(async (name: string, flags: LockFlags & { readonly owner?: string }) => {
      const count = await call(flags, 'BREAK', name, ...given({ OWNER: flags.owner }));
      context.show(unlessDeclined(count, flags.owner === undefined ? `the ${noun} is free` : notHeld));
    });
  addTool(parent, `token ${argument}`, 'print a number that no token has exceeded').action(
    async (name: string, flags: LockFlags) => {
      context.show(await call(flags, 'TOKEN', name));
    },
  );
  for (const tool of parent.commands)
    tool.option('--ephemeral', `use the ${parent.name()} that are kept in memory only`);
}

function isDefault(tool: Command, option: string): boolean {
  return tool.getOptionValueSource(option) === 'default';
}

function leaseWords({ owner, ttl, wait, ephemeral }: Lease): readonly Word[] {
  return [owner, ...given({ PX: ttl, WAIT: wait }), ...classWords(ephemeral)];
}

/** JSON has an object for each holder, although RESP2 sends its fields as an array. */
function forJson(row: Row): Reply {
  return mapOf(row.has('holders') ? new Map([...row, ['holders', rowsOf(row.get('holders')).map(mapOf)]]) : row);
}

/** A table has only the number of holders. */
function forTable(row: Row): Row {
  return row.has('holders') ? new Map([...row, ['holders', rowsOf(row.get('holders')).length]]) : row;
}

function classWords(ephemeral: true | undefined): readonly string[] {
  return ephemeral ? ['EPHEMERAL'] : [];
}

export function addSequenceCommands(program: Command, context: ToolContext): void {
  const parent = program.command('sequences').description('list, create and draw from sequences');
  const addDraw = (usage: string, description: string): Command =>
    addTool(parent, usage, description).option(
      '--idempotency <id>',
      'idempotency id: a retry with the same id gets the same values',
    );
  addList(parent, context, { family: SEQ, detail: 'GET', columns: ['current', 'increment', 'max', 'updated-at'] });
  addTool(parent, 'get <name>', 'show a sequence').action(async (name: string) => {
    context.showFields(
      unlessDeclined(await context.call(SEQ, 'GET', name).catch(nullIfGone), 'there is no such sequence'),
    );
  });
  addTool(parent, 'create <name>', 'make a sequence')
    .option('--start <n>', 'the value before the first', readInteger)
    .option('--increment <n>', 'the step', readInteger)
    .option('--max <n>', 'the highest value', readInteger)
    .action(async (name: string, { start, increment, max }: { start?: string; increment?: string; max?: string }) => {
      context.show(await context.call(SEQ, 'CREATE', name, ...given({ START: start, INCREMENT: increment, MAX: max })));
    });
  addTool(parent, 'update <name>', 'change a sequence, or move it forward')
    .option('--increment <n>', 'the step', readInteger)
    .option('--max <n>', 'the highest value, or none', (text) => (text === 'none' ? text : readInteger(text)))
    .option('--after <n>', 'later values come after this one', readInteger)
    .action(async (name: string, flags: { increment?: string; max?: string; after?: string }, tool: Command) => {
      const max = flags.max === 'none' ? ['NOMAX'] : given({ MAX: flags.max });
      const words = [...given({ INCREMENT: flags.increment, AFTER: flags.after }), ...max];
      if (words.length === 0) tool.error('error: give --increment, --max or --after');
      context.show(await context.call(SEQ, 'UPDATE', name, ...words));
    });
  addDraw('next <name>', 'take the next value').action(async (name: string, flags: { idempotency?: string }) => {
    context.show(await context.call(SEQ, 'NEXT', name, ...given({ IDEMPOTENCY: flags.idempotency })));
  });
  addDraw('reserve <name>', 'take several values, and print the first and the last')
    .argument('<count>', 'how many', readInteger)
    .action(async (name: string, count: string, flags: { idempotency?: string }) => {
      context.show(await context.call(SEQ, 'RESERVE', name, count, ...given({ IDEMPOTENCY: flags.idempotency })));
    });
  addTool(parent, 'delete <name>', 'delete a sequence').action(async (name: string) => {
    context.show(unlessDeclined(await context.call(SEQ, 'DELETE', name), 'there is no such sequence'));
  });
}

/** `detail` is the subcommand of `family` that describes one name. */
function addList(
  parent: Command,
  context: ToolContext,
  { family, detail, columns }: { family: string; detail: string; columns: readonly string[] },
): void {
  const describe = async (name: string, inClass: readonly string[]): Promise<Row[]> => {
    const reply = await context.callBytes([family, detail, name, ...inClass]).catch(nullIfGone);
    // It may have gone since it was listed.
    return reply === null ? [] : [new Map<string, Reply>([['name', name], ...fieldsOf(reply)])];
  };
  addTool(parent, 'list', `list the ${parent.name()} (default)`)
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
      context.show(rows.map(forJson), () => rowTable(rows.map(forTable), ['name', ...columns]));
    });
}

function nullIfGone(error: unknown): null {
  if (messageOf(error).startsWith('NOSEQ')) return null;
  throw error;
}
