/** CONFIG: the settings of this node and of the cluster, as config/ knows them. */
import { KahunaError, messageOf } from '../../base/errors.ts';
import { block, many, text } from '../../commands/framework/grammar.ts';
import { eventBitsOf } from '../../commands/framework/key-events.ts';
import { type Changes, findSetting, SettingError, specOf, textOf } from '../../config/live.ts';
import type { SettingName, SettingValues } from '../../config/settings.ts';
import { hasPlainPort, hasTlsBetweenNodes } from '../../config/tls-settings.ts';
import { cString, fail, genericError, SYNTAX_ERROR } from '../../resp/errors.ts';
import { matchesGlob } from '../../resp/glob.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { MapReply, OK } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import type { ServerContext } from '../context.ts';
import { CONFIG_PARAMETER_BYTES_MAX, CONFIG_PARAMETERS_MAX } from '../limits.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import type { Tls } from '../tls.ts';
import { helpCommand } from './help.ts';

const configUnknown = (name: string): ErrorReply =>
  new ErrorReply(`ERR Unknown option or number of arguments for CONFIG SET - '${cString(name)}'`);
export const configSetFailed = (name: string, reason: string): ErrorReply =>
  new ErrorReply(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`);
const CONFIG_NO_FILE = new ErrorReply('ERR The server is running without a config file');
const configRewriteFailed = (reason: string): ErrorReply => new ErrorReply(`ERR Rewriting config file: ${reason}`);

const CONFIG = { group: 'server', since: '2.0.0', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;

const get = sessionCommand({
  ...CONFIG,
  name: 'CONFIG|GET',
  summary: 'Shows the settings whose names match.',
  complexity: 'O(N) when N is the number of configuration parameters provided',
  args: [many(block('parameter', text('parameter')))],
  isAudited: false,
  run: (session, argv) => {
    let bytes = 0;
    for (const parameter of argv) bytes += parameter.length;
    if (argv.length > CONFIG_PARAMETERS_MAX + 2 || bytes > CONFIG_PARAMETER_BYTES_MAX) return fail(TOO_MANY_PARAMETERS);
    const asked = argv.slice(2).map((_, i) => textAt(argv, i + 2));
    const patterns = asked.map((text) => text.toLowerCase());
    const shown = session.context.settings.shown((name) => patterns.some((pattern) => isMatch(pattern, name)));
    return new MapReply(shown.map(([name, value]) => [utf8(spelling({ asked, patterns }, name)), utf8(value)]));
  },
});

const TOO_MANY_PARAMETERS = genericError(
  `too many parameters (at most ${CONFIG_PARAMETERS_MAX}, of ${CONFIG_PARAMETER_BYTES_MAX} bytes in all)`,
);

/** `pattern` in lower case. */
const isMatch = (pattern: string, name: string): boolean => pattern === '*' || matchesGlob(pattern, name);

/** A name is shown in the spelling of the request, unless an earlier pattern matched it (config.c configGetCommand). */
function spelling(
  { asked, patterns }: { readonly asked: readonly string[]; readonly patterns: readonly string[] },
  name: string,
): string {
  const first = patterns.findIndex((pattern) => isMatch(pattern, name));
  return patterns[first] === name ? (asked[first] ?? name) : name;
}

/** Settings are text; strings of replies are bytes. */
const utf8 = (value: string): Buffer => Buffer.from(value, 'utf8');

const set = sessionCommand({
  ...CONFIG,
  name: 'CONFIG|SET',
  summary: 'Changes settings of this node or of the whole cluster.',
  complexity: 'O(N) when N is the number of configuration parameters provided',
  args: [many(block('parameter_value', text('parameter'), text('value')))],
  secretsOf: (argv) => argv.flatMap((_, i) => (isSecretValue(argv, i) ? [i] : [])),
  isShownInAudit: (words, at) => {
    // Only what is known to be harmless: after a typing error a secret may stand anywhere.
    const setting = findSetting(words[at - (at % 2)] ?? '');
    return setting !== undefined && (at % 2 === 0 || !specOf(setting).isSecret);
  },
  run: (session, argv) => {
    if (argv.length % 2 !== 0) return fail(SYNTAX_ERROR);
    const changes: [string, string][] = [];
    for (let i = 2; i < argv.length; i += 2) {
      changes.push([textAt(argv, i), argv[i + 1]?.toString('utf8') ?? '']);
    }
    const { context } = session;
    try {
      const wanted = context.settings.after(changes);
      checkEncryption(context.settings.values, { wanted, changes });
      const plan = planOf(context.settings.values, { wanted, changes });
      if (plan.moved !== undefined || plan.shared.size > 0 || plan.password !== undefined) {
        withTls(context, changes, (tls) => tls.check(wanted));
        return carryOut(context, plan);
      }
      apply(context, changes);
    } catch (error) {
      if (error instanceof SettingError) return fail(refusal(error));
      throw error;
    }
    return OK;
  },
});

interface Request {
  readonly wanted: SettingValues;
  readonly changes: Changes;
}

interface Plan {
  readonly wanted: SettingValues;
  /** A changed setting of the addresses for clients. */
  readonly moved: 'port' | 'tls-port' | 'bind' | undefined;
  readonly shared: ReadonlyMap<SettingName, string>;
  readonly password: string | undefined;
  /** The changes of this node's own settings. */
  readonly own: Changes;
}

function planOf(present: SettingValues, { wanted, changes }: Request): Plan {
  const names = changes.flatMap(([given]) => findSetting(given) ?? []);
  const shared = new Map(names.filter(isOfCluster).map((name) => [name, textOf(wanted, name)]));
  return {
    wanted,
    moved: (['port', 'tls-port', 'bind'] as const).find((name) => textOf(wanted, name) !== textOf(present, name)),
    shared,
    password: names.includes('requirepass') ? wanted.requirepass : undefined,
    own: changes.filter(([given]) => !isOfCluster(findSetting(given))),
  };
}

function isOfCluster(name: SettingName | undefined): boolean {
  return name !== undefined && specOf(name).scope === 'cluster';
}

/** The steps that may fail come first: binding the new addresses, and then the changes that need a majority. */
async function carryOut(context: ServerContext, { wanted, moved, shared, password, own }: Plan): Promise<Reply> {
  const { cluster, listenOn, settings, users } = context;
  const notMoved = moved === undefined ? null : await move(context, wanted, moved);
  if (notMoved !== null) return notMoved;
  try {
    if (shared.size > 0) await cluster.settings.set(shared);
    if (password !== undefined) await users.setDefaultPassword(password);
    apply(context, own);
  } catch (error) {
    if (moved !== undefined) await listenOn(settings.values);
    // Meanwhile another client has changed a setting that conflicts with these, or a TLS file has changed.
    if (error instanceof SettingError) return refusal(error);
    throw error;
  }
  // After the reply, every change produces its event.
  if (shared.has('notify-keyspace-events'))
    await cluster.pubsub.wantEvents(eventBitsOf(settings.values['notify-keyspace-events']));
  return OK;
}

/** Returns the error if the addresses cannot be bound. */
async function move({ listenOn, log }: ServerContext, wanted: SettingValues, name: string): Promise<ErrorReply | null> {
  try {
    await listenOn(wanted);
    return null;
  } catch (error) {
    if (!(error instanceof KahunaError)) throw error;
    log.warn('the addresses for clients were not changed', { error: error.message });
    return configSetFailed(
      name,
      name !== 'bind' ? 'Unable to listen on this port. Check server logs.' : 'Failed to bind to specified addresses.',
    );
  }
}

/**
 * Throws SettingError for changes that would leave something unencrypted which the operator expects to be encrypted.
 */
function checkEncryption(present: SettingValues, { wanted, changes }: Request): void {
  if (hasTlsBetweenNodes(wanted) !== hasTlsBetweenNodes(present)) {
    const [name = ''] = changes.find(([given]) => /^tls-(cluster|replication)$/i.test(given)) ?? [];
    throw new SettingError('immutable', name, 'TLS between nodes changes only with a restart');
  }
  if (!hasPlainPort(present) && wanted.port === 0 && wanted['tls-port'] === 0) {
    throw new SettingError('invalid', 'tls-port', 'it is the only port for clients; set port first');
  }
}

/** Naming a TLS setting reads the files again, even if its value stays. Throws SettingError, with nothing changed. */
function apply(context: ServerContext, changes: Changes): void {
  withTls(context, changes, (tls) => tls.load(context.settings.after(changes)));
  context.settings.set(changes);
}

/**
 * Calls `use` if the changes concern TLS. The reason for a failure names the server's files, so only the log gets it.
 */
function withTls({ tls, log }: ServerContext, changes: Changes, use: (tls: Tls) => void): void {
  const [name] = changes.find(([given]) => /^tls-/i.test(given)) ?? [];
  if (name === undefined) return;
  try {
    use(tls);
  } catch (error) {
    if (!(error instanceof KahunaError) || error.code !== 'TLS') throw error;
    log.warn('the TLS settings were not changed', { reason: error.message });
    throw new SettingError('invalid', name, 'Unable to update TLS configuration. Check server logs.');
  }
}

function refusal(error: SettingError): ErrorReply {
  if (error.code === 'unknown') return configUnknown(error.setting ?? '');
  return configSetFailed(error.setting ?? '', error.reason);
}

/** Values of settings whose names suggest a secret are not logged, whether they exist or not. */
function isSecretValue(argv: readonly Buffer[], index: number): boolean {
  return index >= 3 && index % 2 === 1 && /pass|secret|auth/i.test(textAt(argv, index - 1));
}

const resetStat = sessionCommand({
  ...CONFIG,
  name: 'CONFIG|RESETSTAT',
  summary: 'Sets the counters of INFO back to 0.',
  complexity: 'O(1)',
  args: [],
  run: (_session, _argv, { cluster, stats, table }) => {
    stats.reset();
    cluster.keyspaceStats.reset();
    cluster.transactionStats.reset();
    for (const entry of table.all()) entry.stats.reset();
    return OK;
  },
});

const rewrite = sessionCommand({
  ...CONFIG,
  name: 'CONFIG|REWRITE',
  since: '2.8.0',
  summary: 'Writes the current settings into the configuration file.',
  complexity: 'O(1)',
  args: [],
  run: async (session): Promise<Reply> => {
    const { rewriteConfiguration } = session.context;
    if (rewriteConfiguration === null) return CONFIG_NO_FILE;
    try {
      await rewriteConfiguration();
    } catch (error) {
      return configRewriteFailed(messageOf(error));
    }
    return OK;
  },
});

const help = helpCommand('CONFIG', { group: 'server', since: '5.0.0' });

export const configCommands = [
  sessionContainer({ name: 'CONFIG', group: 'server', since: '2.0.0', summary: 'Commands about settings.' }, [
    get,
    help,
    resetStat,
    rewrite,
    set,
  ]),
] as const;
