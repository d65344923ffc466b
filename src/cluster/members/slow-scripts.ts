/** Tells the other nodes while a script of this node has run for longer than `lua-time-limit`. */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { ScriptKind } from '../../commands/framework/view.ts';
import type { SlowScripts } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

const KINDS: readonly (ScriptKind | null)[] = [null, 'SCRIPT', 'FUNCTION'];

const SLOW_SCRIPT = defineMessage({
  name: 'slowScript',
  kind: 110,
  since: 'advisory',
  schema: s.enumeration(KINDS),
});

export class SlowScriptReports implements SlowScripts {
  here: ScriptKind | null = null;
  readonly #messenger: Messenger;
  readonly #others = new Map<NodeId, ScriptKind>();

  constructor(messenger: Messenger) {
    this.#messenger = messenger;
    messenger.on(SLOW_SCRIPT, (from, kind) => {
      if (kind === null) this.#others.delete(from);
      else this.#others.set(from, kind);
    });
    messenger.onLinkUp((node) => {
      this.#others.delete(node);
      if (this.here !== null) messenger.send(node, SLOW_SCRIPT, this.here);
    });
    messenger.onLinkDown((node) => this.#others.delete(node));
  }

  get elsewhere(): ScriptKind | null {
    return this.#others.size === 0 ? null : (this.#others.values().next().value ?? null);
  }

  announce(here: ScriptKind | null): void {
    if (here === this.here) return;
    this.here = here;
    for (const node of this.#messenger.connected) this.#messenger.send(node, SLOW_SCRIPT, here);
  }
}
