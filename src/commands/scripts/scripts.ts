/**
 * EVAL and its variants. For a user with limited rights or a client with CLIENT TRACKING, the node of the client sends
 * `%EVAL` and its variants: the same requests, with the reader and the rights (read-keys.ts) in place of the name.
 */
import { latin1Of } from '../../base/latin1.ts';
import { fail, NO_SCRIPT, NOT_AN_INTEGER } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { sha1Hex } from '../../scripting/sha1.ts';
import { declaredFlags } from '../../scripting/shebang.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand, ScriptRequests } from '../framework/spec.ts';
import { SCRIPT_NOT_ALLOWED } from './errors.ts';
import { DeclaredKeys } from './declared-keys.ts';
import { createFunctionCommands, type FunctionSource } from './functions.ts';
import { integer, key, many, optional, text } from '../framework/grammar.ts';
import { READS_AND_UPDATES } from '../framework/key-uses.ts';
import type { ScriptCaller } from '../framework/script-caller.ts';
import { clientOf, PLAIN_CLIENT, readerIn } from './read-keys.ts';
import { type ScriptRunnerOptions, ScriptRunners } from './script-runner.ts';
import type { View } from '../framework/view.ts';
import { keyCountOf, WORST_READ, WORST_WRITE } from './script-request.ts';

export interface ScriptCommandOptions extends ScriptRunnerOptions {
  /** The body that SCRIPT LOAD or EVAL has stored under a SHA1 in lower-case hexadecimal. */
  readonly bodyOf: (sha: string) => Buffer | undefined;
  /** Absent: there are no functions. */
  readonly functions?: FunctionSource;
  /** The user that the rights with `%EVAL` stand for. Throws ReplyError. */
  readonly callerOf?: (rights: Uint8Array) => ScriptCaller;
}

/** Specs of EVAL, FCALL and their variants. */
export function createScriptCommands(options: ScriptCommandOptions): readonly DataCommand[] {
  const runners = new ScriptRunners(options);
  const runner = new StoredScripts(runners, options.bodyOf);
  const group = 'scripting';
  const complexity = 'Depends on the script that is executed.';
  const flags = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys'] as const;
  const rest = [integer('numkeys'), optional(many(key())), optional(many(text('arg')))];
  const declaredKeys = new DeclaredKeys(options.commandOf);
  const byBody: ScriptRequests = {
    flagsOf: (argv) => declaredFlags(argv[1]),
    readerOf,
    usesOnlyDeclaredKeys: (argv) => declaredKeys.areAllOf(argv[1], (body) => runner.shas.of(body)),
  };
  const byDigest: ScriptRequests = {
    flagsOf: (argv) => declaredFlags(options.bodyOf(digestOf(argv))),
    readerOf,
    usesOnlyDeclaredKeys: (argv) => {
      const sha = digestOf(argv);
      return declaredKeys.areAllOf(options.bodyOf(sha), () => sha);
    },
  };
  const specs = [
    defineCommand({
      name: 'EVAL',
      group,
      since: '2.6.0',
      summary: 'Runs a Lua script.',
      complexity,
      flags,
      args: [text('script'), ...rest],
      keyUses: [READS_AND_UPDATES],
      keyNotes: WORST_WRITE,
      script: 'body',
      scriptRequests: byBody,
      run: (view, args) => runner.runBody(view, args, false),
    }),
    defineCommand({
      name: 'EVALSHA',
      group,
      since: '2.6.0',
      summary: 'Runs a stored Lua script, named by its SHA1.',
      complexity,
      flags,
      args: [text('sha1'), ...rest],
      keyUses: [READS_AND_UPDATES],
      script: 'digest',
      scriptRequests: byDigest,
      run: (view, args) => runner.runDigest(view, args, false),
    }),
    defineCommand({
      name: 'EVAL_RO',
      group,
      since: '7.0.0',
      summary: 'Runs a read-only Lua script.',
      complexity,
      flags: [...flags, 'readonly'],
      args: [text('script'), ...rest],
      keyNotes: WORST_READ,
      script: 'body',
      scriptRequests: byBody,
      run: (view, args) => runner.runBody(view, args, true),
    }),
    defineCommand({
      name: 'EVALSHA_RO',
      group,
      since: '7.0.0',
      summary: 'Runs a stored read-only Lua script, named by its SHA1.',
      complexity,
      flags: [...flags, 'readonly'],
      args: [text('sha1'), ...rest],
      script: 'digest',
      scriptRequests: byDigest,
      run: (view, args) => runner.runDigest(view, args, true),
    }),
  ];
  const callerOf = options.callerOf ?? (() => fail(SCRIPT_NOT_ALLOWED));
  return [
    ...specs,
    ...specs.map((spec) => forUsers(spec, runner, callerOf)),
    ...createFunctionCommands(runners, options.functions ?? NO_FUNCTIONS, callerOf),
  ];
}

function digestOf(argv: readonly Buffer[]): string {
  return latin1Of(argv[1] ?? NO_BYTES).toLowerCase();
}

function readerOf(argv: readonly Buffer[]): string | null {
  return readerIn(argv[0] ?? NO_BYTES);
}

/** `%EVAL`: the same spec for a user with limited rights, or a client that tracks its reads. */
function forUsers(
  spec: DataCommand,
  runner: StoredScripts,
  callerOf: NonNullable<ScriptCommandOptions['callerOf']>,
): DataCommand {
  const run: DataCommand['run'] =
    spec.script === 'digest'
      ? (view, args) => runner.runDigest(view, args, spec.isReadonly, clientOf(args.argv[0] ?? NO_BYTES, callerOf))
      : (view, args) => runner.runBody(view, args, spec.isReadonly, clientOf(args.argv[0] ?? NO_BYTES, callerOf));
  return { ...spec, name: `%${spec.name}`, origin: 'node for client', run };
}

const NO_FUNCTIONS: FunctionSource = { revision: 0, find: () => undefined };
const SHA_LENGTH = 40;
const NO_BYTES = Buffer.alloc(0);

class StoredScripts {
  readonly #runners: ScriptRunners;
  readonly #bodyOf: ScriptCommandOptions['bodyOf'];
  readonly shas = new ShaCache();

  constructor(runners: ScriptRunners, bodyOf: ScriptCommandOptions['bodyOf']) {
    this.#runners = runners;
    this.#bodyOf = bodyOf;
  }

  runBody(view: View, args: Args, readOnly: boolean, client = PLAIN_CLIENT): Reply {
    const { argv } = args;
    const keyCount = scriptKeyCount(argv);
    const body = argv[1] as Buffer;
    const name = this.shas.of(body);
    return this.#runners.run(view, args.database, { name, body, library: null, argv, keyCount, readOnly, client });
  }

  runDigest(view: View, args: Args, readOnly: boolean, client = PLAIN_CLIENT): Reply {
    const { argv } = args;
    const digest = argv[1] as Buffer;
    if (digest.length !== SHA_LENGTH) return NO_SCRIPT;
    const keyCount = scriptKeyCount(argv);
    const name = latin1Of(digest).toLowerCase();
    const body = this.#bodyOf(name);
    if (body === undefined) return NO_SCRIPT;
    return this.#runners.run(view, args.database, { name, body, library: null, argv, keyCount, readOnly, client });
  }
}

/** `numkeys` of EVAL and its variants; what Redis checks before it looks for the script. Throws ReplyError. */
export function scriptKeyCount(argv: readonly Buffer[]): number {
  return keyCountOf(argv, NOT_AN_INTEGER);
}

const CACHED_BODY_BYTES_MAX = 4_096;
const CACHED_BODIES_MAX = 512;

/** Digests of the bodies that clients repeat with EVAL: a look-up is much cheaper than SHA1. */
class ShaCache {
  readonly #byBody = new Map<string, string>();

  of(body: Buffer): string {
    if (body.length > CACHED_BODY_BYTES_MAX) return sha1Hex(body);
    const content = body.toString('latin1');
    let sha = this.#byBody.get(content);
    if (sha === undefined) {
      sha = sha1Hex(body);
      if (this.#byBody.size >= CACHED_BODIES_MAX) this.#byBody.clear();
      this.#byBody.set(content, sha);
    }
    return sha;
  }
}
