/**
 * EVAL and its variants. For a user with limited rights or a client with CLIENT TRACKING, the node of the client sends
 * `%EVAL` and its variants: the same requests, with the reader and the rights (read-keys.ts) in place of the name.
 */
import { latin1Of } from '../../base/latin1.ts';
import { fail, NO_SCRIPT, NOT_AN_INTEGER } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { declaredFlags } from '../../scripting/shebang.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand, ScriptRequests } from '../framework/spec.ts';
import { SCRIPT_NOT_ALLOWED } from './errors.ts';
import { DeclaredKeys } from './declared-keys.ts';
import { createFunctionCommands, type FunctionSource } from './functions.ts';
import { text } from '../framework/grammar.ts';
import { READS_AND_UPDATES } from '../framework/key-uses.ts';
import type { ScriptCaller } from '../framework/script-caller.ts';
import { clientOf, PLAIN_CLIENT, readerIn, type ScriptClient } from './read-keys.ts';
import { ScriptDigests } from './script-digests.ts';
import { type ScriptRunnerOptions, ScriptRunners } from './script-runner.ts';
import type { View } from '../framework/view.ts';
import { keyCountOf, KEYS_AND_ARGUMENTS, SCRIPT_FLAGS, WORST_READ, WORST_WRITE } from './script-request.ts';

export interface ScriptCommandOptions extends ScriptRunnerOptions {
  /** The body that SCRIPT LOAD or EVAL has stored under a SHA1 in lower-case hexadecimal. */
  readonly bodyOf: (sha: string) => Buffer | undefined;
  /** Absent: there are no functions. */
  readonly functions?: FunctionSource;
  /** The user that the rights with `%EVAL` stand for. Throws ReplyError. */
  readonly callerOf?: (rights: Uint8Array) => ScriptCaller;
}

const WRITING = { since: '2.6.0', flags: SCRIPT_FLAGS, keyUses: [READS_AND_UPDATES] } as const;
const READING = { since: '7.0.0', flags: [...SCRIPT_FLAGS, 'readonly'] } as const;

const VARIANTS = [
  { ...WRITING, name: 'EVAL', script: 'body', summary: 'Runs a Lua script.', keyNotes: WORST_WRITE },
  { ...WRITING, name: 'EVALSHA', script: 'digest', summary: 'Runs a stored Lua script, named by its SHA1.' },
  { ...READING, name: 'EVAL_RO', script: 'body', summary: 'Runs a read-only Lua script.', keyNotes: WORST_READ },
  {
    ...READING,
    name: 'EVALSHA_RO',
    script: 'digest',
    summary: 'Runs a stored read-only Lua script, named by its SHA1.',
  },
] as const;

/** Specs of EVAL, FCALL and their variants. */
export function createScriptCommands(options: ScriptCommandOptions): readonly DataCommand[] {
  const runners = new ScriptRunners(options);
  const digests = new ScriptDigests();
  const declaredKeys = new DeclaredKeys(options.commandOf);
  const byBody: ScriptRequests = {
    flagsOf: (argv) => declaredFlags(argv[1]),
    readerOf,
    usesOnlyDeclaredKeys: (argv) => declaredKeys.areAllOf(argv[1], (body) => digests.of(body)),
  };
  const byDigest: ScriptRequests = {
    flagsOf: (argv) => declaredFlags(options.bodyOf(digestOf(argv))),
    readerOf,
    usesOnlyDeclaredKeys: (argv) => {
      const sha = digestOf(argv);
      return declaredKeys.areAllOf(options.bodyOf(sha), () => sha);
    },
  };
  const run = (view: View, args: Args, spec: DataCommand, client: ScriptClient): Reply => {
    const { argv } = args;
    const word = argv[1] as Buffer;
    const isDigest = spec.script === 'digest';
    if (isDigest && word.length !== SHA_LENGTH) return NO_SCRIPT;
    const keyCount = scriptKeyCount(argv);
    const name = isDigest ? digestOf(argv) : digests.of(word);
    const body = isDigest ? options.bodyOf(name) : word;
    if (body === undefined) return NO_SCRIPT;
    const readOnly = spec.isReadonly;
    return runners.run(view, args.database, { name, body, library: null, argv, keyCount, readOnly, client });
  };
  const specs = VARIANTS.map(({ script, ...variant }) => {
    const spec: DataCommand = defineCommand({
      ...variant,
      group: 'scripting',
      complexity: 'Depends on the script that is executed.',
      args: [text(script === 'body' ? 'script' : 'sha1'), ...KEYS_AND_ARGUMENTS],
      script,
      scriptRequests: script === 'body' ? byBody : byDigest,
      run: (view, args) => run(view, args, spec, PLAIN_CLIENT),
    });
    return spec;
  });
  const callerOf = options.callerOf ?? (() => fail(SCRIPT_NOT_ALLOWED));
  /** `%EVAL`: the same spec for a user with limited rights, or a client that tracks its reads. */
  const forUsers = (spec: DataCommand): DataCommand => ({
    ...spec,
    name: `%${spec.name}`,
    origin: 'node for client',
    run: (view, args) => run(view, args, spec, clientOf(args.argv[0] ?? NO_BYTES, callerOf)),
  });
  return [
    ...specs,
    ...specs.map(forUsers),
    ...createFunctionCommands(runners, options.functions ?? NO_FUNCTIONS, callerOf),
  ];
}

function digestOf(argv: readonly Buffer[]): string {
  return latin1Of(argv[1] ?? NO_BYTES).toLowerCase();
}

function readerOf(argv: readonly Buffer[]): string | null {
  return readerIn(argv[0] ?? NO_BYTES);
}

const NO_FUNCTIONS: FunctionSource = { revision: 0, find: () => undefined };
const SHA_LENGTH = 40;
const NO_BYTES = Buffer.alloc(0);

/** `numkeys` of EVAL and its variants; what Redis checks before it looks for the script. Throws ReplyError. */
export function scriptKeyCount(argv: readonly Buffer[]): number {
  return keyCountOf(argv, NOT_AN_INTEGER);
}
