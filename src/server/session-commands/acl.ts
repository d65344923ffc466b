/** ACL: users and their rights (server/access/). */
import { integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import { acceptsArguments } from '../../commands/framework/spec.ts';
import { cString, fail, genericError, unknownSubcommandOrArity, wrongArity } from '../../resp/errors.ts';
import { MapReply, OK, SetReply } from '../../resp/reply.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import { missingRight } from '../access/refusals.ts';
import { channelsOf, commandsOf, describeRules, flagsOf, hasBlanks, keysOf, type Selector } from '../access/rules.ts';
import { DEFAULT_USER } from '../access/users.ts';
import { ACL_CATEGORIES } from '../access/acl-categories.ts';
import { mustIntegerAt, textAt, upperAt } from '../arguments.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { unwrapped } from '../wrapped-command.ts';
import { helpCommand } from './help.ts';

/** The rules of ACL SETUSER that are certainly no password, not even one whose `>` was forgotten. */
const PLAIN_RULE =
  /^\(?([-+~%&][^><#!]*|on|off|no(pass|commands)|all(keys|channels|commands)|reset(pass|keys|channels)?|clearselectors)\)?$/i;

const ACL = { group: 'server', since: '6.0.0', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const whoAmI = sessionCommand({
  ...ACL,
  name: 'ACL|WHOAMI',
  summary: 'Names the user of this connection.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale'],
  args: [],
  run: ({ user }) => latin1(user.name),
});

const users = sessionCommand({
  ...ACL,
  name: 'ACL|USERS',
  summary: 'Names the users.',
  complexity: 'O(N). Where N is the number of configured users.',
  args: [],
  run: ({ context }) => context.users.all().map(({ name }) => latin1(name)),
});

const list = sessionCommand({
  ...ACL,
  name: 'ACL|LIST',
  summary: "Shows each user's rules.",
  complexity: 'O(N). Where N is the number of configured users.',
  args: [],
  run: ({ context }) => context.users.all().map(({ name, rules }) => latin1(`user ${name} ${describeRules(rules)}`)),
});

const getUser = sessionCommand({
  ...ACL,
  name: 'ACL|GETUSER',
  summary: 'Shows the rules of a user.',
  complexity: 'O(N). Where N is the number of password, command and pattern rules that the user has.',
  args: [text('username')],
  run: ({ context }, argv) => {
    const rules = context.users.get(textAt(argv, 2))?.rules;
    if (rules === undefined) return null;
    const [own, ...others] = rules.selectors;
    return new MapReply([
      ['flags', new SetReply([...flagsOf(rules)])],
      ['passwords', [...rules.passwords]],
      ...selectorFields(own),
      ['selectors', others.map((selector) => new MapReply(selectorFields(selector)))],
    ]);
  },
});

function selectorFields(selector: Selector): [string, Reply][] {
  return [
    ['commands', latin1(commandsOf(selector))],
    ['keys', latin1(keysOf(selector))],
    ['channels', latin1(channelsOf(selector))],
  ];
}

/** Names and patterns have one character per byte. */
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

const categories = sessionCommand({
  ...ACL,
  name: 'ACL|CAT',
  summary: 'Names the categories, or the commands of one category.',
  complexity: 'O(1) since the categories and commands are a fixed set.',
  flags: ['noscript', 'loading', 'stale'],
  args: [optional(text('categoryname'))],
  run: (_session, argv, { table }) => {
    if (argv.length > 3) return fail(unknownSubcommandOrArity('ACL', argv[1] ?? Buffer.alloc(0)));
    if (argv.length === 2) return [...ACL_CATEGORIES];
    const wanted = textAt(argv, 2).toLowerCase();
    if (!ACL_CATEGORIES.some((category) => category === wanted)) {
      return fail(genericError(`Unknown category '${cString(textAt(argv, 2))}'`));
    }
    return [...table.all()].filter((entry) => entry.spec.categories.includes(wanted)).map((entry) => entry.fullName);
  },
});

const GENPASS_BITS_DEFAULT = 256;
const GENPASS_BITS_MAX = 4096;
const GENPASS_RANGE = genericError(
  `ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${GENPASS_BITS_MAX}`,
);

const generatePassword = sessionCommand({
  ...ACL,
  name: 'ACL|GENPASS',
  summary: 'Makes a random password.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale'],
  args: [optional(integer('bits'))],
  run: ({ context }, argv) => {
    if (argv.length > 3) return fail(unknownSubcommandOrArity('ACL', argv[1] ?? Buffer.alloc(0)));
    const bits = argv.length === 2 ? GENPASS_BITS_DEFAULT : mustIntegerAt(argv, 2);
    if (bits <= 0 || bits > GENPASS_BITS_MAX) return fail(GENPASS_RANGE);
    const digits = Math.ceil(bits / 4);
    const bytes = context.platform.random.bytes(Math.ceil(digits / 2));
    return Buffer.from(bytes).toString('hex').slice(0, digits);
  },
});

const ACL_LOG_DEFAULT_COUNT = 10;

const log = sessionCommand({
  ...ACL,
  name: 'ACL|LOG',
  summary: 'Shows the newest refusals for lack of rights.',
  complexity: 'O(N) with N being the number of entries shown.',
  args: [optional(oneOf('operation', integer('count'), token('RESET')))],
  run: ({ context }, argv) => {
    if (argv.length > 3) return fail(unknownSubcommandOrArity('ACL', argv[1] ?? Buffer.alloc(0)));
    if (argv.length === 3 && upperAt(argv, 2) === 'RESET') {
      context.aclLog.reset();
      return OK;
    }
    const count = argv.length === 3 ? mustIntegerAt(argv, 2) : ACL_LOG_DEFAULT_COUNT;
    return context.aclLog.reply(Math.max(0, count), context.platform.clock.wallMs());
  },
});

const dryRun = sessionCommand({
  ...ACL,
  name: 'ACL|DRYRUN',
  since: '7.0.0',
  summary: 'Checks whether a user may run a command, without running it.',
  complexity: 'O(1).',
  args: [text('username'), text('command'), optional(many(text('arg')))],
  isShownInAudit: (_words, at) => at <= 3,
  run: ({ context }, argv, { table }) => {
    const user = context.users.get(textAt(argv, 2)) ?? fail(noSuchUser(textAt(argv, 2)));
    const request = argv.slice(3);
    const entry = table.resolveWhole(request) ?? fail(genericError(`Command '${cString(textAt(argv, 3))}' not found`));
    if (!acceptsArguments(entry.spec, request)) return fail(wrongArity(entry.fullName));
    const whole = { entry, argv: request };
    for (const part of new Set([whole, unwrapped(table, whole)])) {
      const denial = user.rights?.denial(part.entry, part.argv) ?? null;
      if (denial !== null) return latin1(missingRight(denial, { user, ...part }, true));
    }
    return OK;
  },
});

const noSuchUser = (name: string): ErrorReply => genericError(`User '${cString(name)}' not found`);

const NO_FILE = genericError(
  'This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command ' +
    'and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the ' +
    'Redis configuration.',
);

const NOT_SAVED = genericError(
  'There was an error trying to save the ACLs. Please check the server logs for more information',
);

const setUser = sessionCommand({
  ...ACL,
  name: 'ACL|SETUSER',
  summary: 'Makes a user, or changes its rules, on all nodes.',
  complexity: 'O(N). Where N is the number of rules provided.',
  args: [text('username'), optional(many(text('rule')))],
  secretsOf: (argv) => argv.map((_, i) => i).slice(3),
  isShownInAudit: (words, at) => (at === 2 ? !/^[><#!]/.test(words[at] ?? '') : PLAIN_RULE.test(words[at] ?? '')),
  run: async ({ context }, argv): Promise<Reply> => {
    const name = textAt(argv, 2);
    if (hasBlanks(name)) return fail(genericError("Usernames can't contain spaces or null characters"));
    const rules = argv.slice(3).map((rule) => rule.toString('latin1'));
    await context.users.set(name, rules);
    return OK;
  },
});

const deleteUser = sessionCommand({
  ...ACL,
  name: 'ACL|DELUSER',
  summary: 'Deletes users on all nodes, and ends their connections.',
  complexity: 'O(1) amortized time considering the typical user.',
  args: [many(text('username'))],
  run: (session, argv): Reply | Promise<Reply> => {
    const names = argv.slice(2).map((name) => name.toString('latin1'));
    if (names.includes(DEFAULT_USER)) return fail(genericError("The 'default' user cannot be removed"));
    return session.context.users.delete(names);
  },
});

const load = sessionCommand({
  ...ACL,
  name: 'ACL|LOAD',
  summary: 'Replaces the users of all nodes by those in the file of the setting aclfile.',
  complexity: 'O(N). Where N is the number of configured users.',
  args: [],
  run: async ({ context: { usersFile } }): Promise<Reply> => {
    if (!usersFile.isThere) return fail(NO_FILE);
    await usersFile.load();
    return OK;
  },
});

const save = sessionCommand({
  ...ACL,
  name: 'ACL|SAVE',
  summary: 'Writes the users into the file of the setting aclfile.',
  complexity: 'O(N). Where N is the number of configured users.',
  args: [],
  run: async ({ context: { usersFile, log: logger } }): Promise<Reply> => {
    if (!usersFile.isThere) return fail(NO_FILE);
    try {
      await usersFile.save();
    } catch (error) {
      logger.warn('the users could not be saved', { error: String(error) });
      return fail(NOT_SAVED);
    }
    return OK;
  },
});

const help = helpCommand('ACL', { group: 'server', since: '6.0.0' });

export const aclCommands = [
  sessionContainer(
    { name: 'ACL', group: 'server', since: '6.0.0', summary: 'Commands about users and their rights.' },
    [categories, deleteUser, dryRun, generatePassword, getUser, help, list, load, log, save, setUser, users, whoAmI],
  ),
] as const;
