/** Connects the Lua host of a node with its commands and its server. */
import type { Logger } from '../base/log.ts';
import type { Platform } from '../base/platform.ts';
import type { LongSteps, SlowScripts } from '../cluster/api.ts';
import type { ClusterNodeOptions } from '../cluster/node/node-options.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { RunningScript } from '../commands/framework/view.ts';
import { dataCommands } from '../commands/index.ts';
import { createScriptCommands } from '../commands/scripts/scripts.ts';
import type { Settings } from '../config/live.ts';
import { scriptTimeMsMax, scriptUnpausedMsMax } from '../config/effective-limits.ts';
import { createScriptHost, type ScriptHost, type ScriptHostOptions } from '../scripting/host.ts';
import { ScriptCallers } from '../server/access/script-callers.ts';
import { REDIS_VERSION } from '../server/context.ts';
import { ScriptCalls } from '../server/scripts/script-calls.ts';
import type { Server, ServerOptions } from '../server/server.ts';
import { CommandsInScripts } from '../server/session-commands/in-scripts.ts';
import { ScriptLog } from './logging/script-log.ts';

export interface ScriptingOptions {
  readonly platform: Platform;
  readonly settings: Settings;
  readonly log: Logger;
  /** Receives the output of redis.log; absent = `log`. */
  readonly scriptLog?: Logger;
  /** See ScriptHostOptions.isLazy. */
  readonly isLuaLazy?: boolean;
  /**
   * Creates the Lua host of this node; absent = a new engine. Loading takes real time, so a simulation passes a host
   * that is already loaded.
   */
  readonly createScriptHost?: (options: ScriptHostOptions) => Promise<ScriptHost>;
}

interface Scripting {
  /** All data commands, with those that run scripts. */
  readonly dataCommands: ClusterNodeOptions['dataCommands'];
  readonly forServer: Pick<ServerOptions, 'compileScript' | 'loadLibrary' | 'pausedScripts'>;
  /** Lets scripts use the users, statistics and commands of the server. */
  serve(context: Server['context']): void;
}

/** `isAlone`: the node has no others, and none can join. */
export async function startScripting(options: ScriptingOptions, isAlone: boolean): Promise<Scripting> {
  const { settings } = options;
  const { clock } = options.platform;
  const host = await (options.createScriptHost ?? createScriptHost)({
    clock,
    memoryBytesMax: settings.values['lua-memory-limit'],
    timeLimitMs: scriptTimeMsMax(settings.values),
    unpausedMsMax: scriptUnpausedMsMax(settings.values, isAlone),
    instructionsMax: Number.POSITIVE_INFINITY,
    redisVersion: REDIS_VERSION,
    isLazy: options.isLuaLazy ?? false,
  });
  settings.onChange('lua-time-max', (changed) => host.setTimeLimit(scriptTimeMsMax(changed)));
  const calls = new ScriptCalls(clock);
  const callers = new ScriptCallers();
  const commandsInScripts = new CommandsInScripts();
  const pausedScripts = new Set<RunningScript>();
  let slowScripts: SlowScripts | null = null;
  let longSteps: LongSteps | null = null;
  const announceSlow = (): void => slowScripts?.announce([...pausedScripts].find(({ isSlow }) => isSlow)?.kind ?? null);
  const scriptLog = new ScriptLog(options.scriptLog ?? options.log, clock);
  const log: ScriptLog['write'] = (level, message) => scriptLog.write(level, message);
  return {
    dataCommands: (scripts, functions) => {
      const byName = new Map<string, DataCommand>();
      const commandOf = (name: string): DataCommand | undefined => byName.get(name);
      const scriptCommands = createScriptCommands({
        host,
        bodyOf: (sha) => scripts.get(sha),
        functions,
        commandOf,
        nodeCommandOf: (name) => commandsInScripts.find(name),
        paused: pausedScripts,
        slow: { clock, limitMs: () => settings.values['lua-time-limit'], changed: announceSlow },
        announceLarge: (spec, argv) => longSteps?.announce(spec, argv) ?? null,
        calls,
        callerOf: (rights) => callers.of(rights),
        log,
      });
      const all = [...dataCommands, ...scriptCommands];
      for (const spec of all) for (const one of [spec, ...spec.subcommands]) byName.set(one.name, one);
      return all;
    },
    forServer: {
      compileScript: (sha, body) => host.compile(sha, body),
      loadLibrary: (code) => host.loadLibrary(code, log),
      pausedScripts,
    },
    serve: (context) => {
      ({ slowScripts, longSteps } = context.cluster);
      announceSlow();
      calls.countInto(context);
      callers.serve(context);
      commandsInScripts.serve(context);
    },
  };
}
