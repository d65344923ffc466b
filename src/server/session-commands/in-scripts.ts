/** The commands of sessions that scripts may call too, since they need no connection. */
import type { CommandSpec } from '../../commands/framework/spec.ts';
import type { NodeCommand } from '../../commands/scripts/script-lookup.ts';
import type { View } from '../../commands/framework/view.ts';
import { fail, LOADING, unknownSubcommand } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerComponents } from '../server-components.ts';
import type { SessionCommand } from '../session/session-command.ts';
import { sessionCommands } from './all.ts';

export class CommandsInScripts {
  readonly #byName = new Map<string, NodeCommand>();
  #server: ServerComponents | null = null;

  constructor() {
    for (const spec of sessionCommands) {
      this.#add(spec);
      for (const subcommand of spec.subcommands) this.#add(subcommand);
      if (!('run' in spec) && spec.subcommands.every(({ name }) => this.#byName.has(name))) this.#addContainer(spec);
    }
  }

  #addContainer({ name, arity }: CommandSpec): void {
    const run = (_view: View, argv: readonly Buffer[]): Reply =>
      fail(unknownSubcommand(name.toLowerCase(), argv[1] ?? Buffer.alloc(0)));
    this.#byName.set(name, { arity, hasSubcommands: true, isWrite: false, run });
  }

  /** Scripts of other nodes' clients may run here before this node has a server. */
  serve(server: ServerComponents): void {
    this.#server = server;
  }

  /** By full upper-case name. */
  find(name: string): NodeCommand | undefined {
    return this.#byName.get(name);
  }

  #add(spec: SessionCommand | CommandSpec): void {
    const runInScript = 'runInScript' in spec ? spec.runInScript : undefined;
    if (runInScript === undefined) return;
    this.#byName.set(spec.name, {
      arity: spec.arity,
      hasSubcommands: spec.subcommands.length > 0,
      isWrite: 'isPublishing' in spec && spec.isPublishing,
      run: (view, argv) => {
        const server = this.#server ?? fail(LOADING);
        return runInScript({ context: server, isClusterClient: false, view }, argv, server);
      },
    });
  }
}
