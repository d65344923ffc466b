/** SCRIPT: the cluster-wide catalogue of scripts. (EVAL and its variants are data commands.) */
import { mostTelling } from '../../cluster/requests/group-calls.ts';
import { many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import type { ScriptKind } from '../../commands/framework/view.ts';
import { SCRIPT_DEBUG, fail, genericError } from '../../resp/errors.ts';
import { ErrorReply, OK } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { textAt, upperAt } from '../arguments.ts';
import type { ServerContext } from '../context.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { helpCommand } from './help.ts';

const SCRIPT_FLUSH_OPTION = new ErrorReply('ERR SCRIPT FLUSH only support SYNC|ASYNC option');

const NO_SCRIPT_TO_SHOW = new ErrorReply('NOSCRIPT No matching script.');

const SCRIPT = { group: 'scripting', since: '2.6.0' } as const;

const load = sessionCommand({
  ...SCRIPT,
  name: 'SCRIPT|LOAD',
  summary: 'Stores a script and returns its SHA1.',
  complexity: 'O(N) with N being the length in bytes of the script body.',
  flags: ['noscript', 'stale'],
  args: [text('script')],
  loadsScript: true,
  run: ({ context }, argv): Reply | Promise<Reply> => {
    const body = argv[2] ?? Buffer.alloc(0);
    const refusal = context.compileScript(context.scriptDigests.of(body), body);
    return refusal ?? context.cluster.scripts.loadEverywhere(body);
  },
});

const exists = sessionCommand({
  ...SCRIPT,
  name: 'SCRIPT|EXISTS',
  summary: 'Checks which scripts are stored.',
  complexity: 'O(N) with N being the number of scripts to check (so checking a single script is an O(1) operation).',
  flags: ['noscript'],
  args: [many(text('sha1'))],
  run: async ({ context }, argv): Promise<Reply> => {
    const digests = argv.slice(2).map((_, i) => textAt(argv, i + 2).toLowerCase());
    return (await context.cluster.scripts.exists(digests)).map((isKnown) => (isKnown ? 1 : 0));
  },
});

const show = sessionCommand({
  ...SCRIPT,
  name: 'SCRIPT|SHOW',
  since: '8.0.0',
  summary: 'Returns the source of a stored script.',
  complexity: 'O(1)',
  flags: ['noscript', 'stale'],
  args: [text('sha1')],
  run: async ({ context }, argv): Promise<Reply> => {
    const digest = textAt(argv, 2).toLowerCase();
    const body = /^[\da-f]{40}$/.test(digest) ? await context.cluster.scripts.find(digest) : undefined;
    return body ?? fail(NO_SCRIPT_TO_SHOW);
  },
});

const flush = sessionCommand({
  ...SCRIPT,
  name: 'SCRIPT|FLUSH',
  summary: 'Forgets all stored scripts.',
  complexity: 'O(N) with N being the number of scripts in cache',
  flags: ['noscript'],
  args: [optional(oneOf('async', token('ASYNC'), token('SYNC')))],
  isAudited: true,
  run: async ({ context }, argv): Promise<Reply> => {
    const mode = argv.length === 2 ? 'SYNC' : upperAt(argv, 2);
    if (argv.length > 3 || (mode !== 'SYNC' && mode !== 'ASYNC')) return fail(SCRIPT_FLUSH_OPTION);
    await context.cluster.scripts.flush();
    return OK;
  },
});

const kill = sessionCommand({
  ...SCRIPT,
  name: 'SCRIPT|KILL',
  summary: 'Ends a script that runs too long.',
  complexity: 'O(1)',
  flags: ['noscript', 'allow_busy'],
  args: [],
  isAudited: true,
  run: ({ context }) => killScripts(context, 'SCRIPT'),
});

/**
 * Scripts over one partition run at its leader. Scripts over several run at the node of their client, or return there
 * if they were forwarded and run long (txn/batch/forwarding.ts).
 */
export async function killScripts(
  { platform, settings, pausedScripts, cluster }: ServerContext,
  kind: ScriptKind,
): Promise<Reply> {
  const deadlineMs = platform.clock.monotonicMs() + settings.values['command-timeout'];
  const here = [...pausedScripts].map((script) => script.kill(kind));
  return mostTelling([...here, await cluster.calls.killScripts(kind, deadlineMs)]);
}

const debug = sessionCommand({
  ...SCRIPT,
  name: 'SCRIPT|DEBUG',
  since: '3.2.0',
  summary: 'Refused: scripts have no debugger.',
  complexity: 'O(1)',
  flags: ['noscript'],
  args: [oneOf('mode', token('YES'), token('SYNC'), token('NO'))],
  run: (session, argv) => {
    if (session.isInExec || session.hasUnanswered || session.outputBytes > 0) {
      return fail(genericError('SCRIPT DEBUG must be called outside a pipeline'));
    }
    const mode = upperAt(argv, 2);
    if (!['YES', 'SYNC', 'NO'].includes(mode)) return fail(genericError('Use SCRIPT DEBUG YES/SYNC/NO'));
    session.setDebugging(mode !== 'NO');
    return mode === 'NO' ? OK : fail(SCRIPT_DEBUG);
  },
});

const help = helpCommand('SCRIPT', { group: 'scripting', since: '5.0.0' });

export const scriptingCommands = [
  sessionContainer(
    { name: 'SCRIPT', group: 'scripting', since: '2.6.0', summary: 'Commands about stored Lua scripts.' },
    [debug, exists, flush, help, kill, load, show],
  ),
] as const;
