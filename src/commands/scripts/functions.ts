/**
 * FCALL and FCALL_RO: functions of the cluster's libraries. The node of the client sends `%FCALL`, with the revision of
 * the libraries that it knows, and the rights of a user with limited ones, in place of the name. So a leader that has
 * not learned of a change yet does not run the old version of the function.
 */
import { fail, FUNCTION_NOT_FOUND, tryAgain } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand, ScriptRequests } from '../framework/spec.ts';
import { text } from '../framework/grammar.ts';
import { READS_AND_UPDATES } from '../framework/key-uses.ts';
import type { FoundFunction } from '../framework/libraries.ts';
import type { ScriptCaller } from '../framework/script-caller.ts';
import { FUNCTION_KEY_COUNT } from './errors.ts';
import { clientOf, PLAIN_CLIENT, readerIn, type ScriptClient } from './read-keys.ts';
import { decodeSender } from './sender.ts';
import type { ScriptRunners } from './script-runner.ts';
import type { View } from '../framework/view.ts';
import { keyCountOf, KEYS_AND_ARGUMENTS, SCRIPT_FLAGS, WORST_READ, WORST_WRITE } from './script-request.ts';

/** The functions as this node knows them. */
export interface FunctionSource {
  /** Rises with each change. */
  readonly revision: number;
  /** Case-insensitive. */
  find(name: string): FoundFunction | undefined;
}

const NO_BYTES = Buffer.alloc(0);

type CallerOf = (rights: Uint8Array) => ScriptCaller;

export function createFunctionCommands(
  runners: ScriptRunners,
  source: FunctionSource,
  callerOf: CallerOf,
): readonly DataCommand[] {
  const run = (view: View, args: Args, readOnly: boolean, client: ScriptClient): Reply => {
    const { argv } = args;
    const found = source.find(argv[1]?.toString('latin1') ?? '');
    if (found === undefined) return FUNCTION_NOT_FOUND;
    const { library, called } = found;
    // As fcallCommandGeneric in functions.c: the function is looked for first.
    const keyCount = keyCountOf(argv, FUNCTION_KEY_COUNT);
    const script = { name: called.name, body: NO_BYTES, library, argv, keyCount, readOnly, client };
    return runners.run(view, args.database, script);
  };
  const scriptRequests: ScriptRequests = {
    flagsOf: (argv) => source.find(argv[1]?.toString('latin1') ?? '')?.called.flags ?? null,
    readerOf: (argv) => readerIn(decodeSender(argv[0] ?? NO_BYTES).rights),
    usesOnlyDeclaredKeys: () => false,
  };
  const shared = {
    group: 'scripting',
    since: '7.0.0',
    script: 'function',
    scriptRequests,
    complexity: 'Depends on the function that is executed.',
    args: [text('function'), ...KEYS_AND_ARGUMENTS],
  } as const;
  const specs = [
    defineCommand({
      ...shared,
      name: 'FCALL',
      summary: 'Runs a function of a library.',
      flags: SCRIPT_FLAGS,
      keyUses: [READS_AND_UPDATES],
      keyNotes: WORST_WRITE,
      run: (view, args) => run(view, args, false, PLAIN_CLIENT),
    }),
    defineCommand({
      ...shared,
      name: 'FCALL_RO',
      summary: 'Runs a read-only function.',
      flags: [...SCRIPT_FLAGS, 'readonly'],
      keyNotes: WORST_READ,
      run: (view, args) => run(view, args, true, PLAIN_CLIENT),
    }),
  ];
  const sent = specs.map(
    (spec): DataCommand => ({
      ...spec,
      name: `%${spec.name}`,
      origin: 'node for client',
      run: (view, args) => {
        const { revision, rights } = decodeSender(args.argv[0] ?? NO_BYTES);
        if (revision > source.revision) fail(BEHIND);
        return run(view, args, spec.isReadonly, clientOf(rights, callerOf));
      },
    }),
  );
  return [...specs, ...sent];
}

const BEHIND = tryAgain('the leader of the keys does not have the latest functions yet; nothing was applied');
