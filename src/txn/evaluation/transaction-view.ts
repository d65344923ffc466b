/**
 * The overlay of a transaction over several partitions. Its changes are finished objects, so participants only store
 * them. Commands that need the elements of a large collection are evaluated in its partition (remote-calls.ts).
 */
import type { Args } from '../../commands/framework/args.ts';
import type { Runnable } from '../../commands/framework/view.ts';
import { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import type { KeyWrite } from '../../partition/records/transaction-parts.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { Protocol, Reply } from '../../resp/reply.ts';
import { FetchedKeys } from './fetched-keys.ts';
import { FilledKeys } from './filled-keys.ts';
import type { Participants, Request } from '../host.ts';
import { RemoteCalls } from './remote-calls.ts';
import { writeOf } from './write-encoding.ts';

/** No client sees it: the requests then run one by one. */
const NOT_COMBINED = tryAgain('a pipelined request needs a transaction of its own; nothing was applied');

/** Kahuna's own commands show revisions, and the change of an earlier request in the same commit has none yet. */
export function showsRevisions(command: Runnable): boolean {
  return 'group' in command && command.group === 'kahuna';
}

export class TransactionView extends Overlay<FetchedKeys> {
  readonly remote: RemoteCalls;
  /** Null unless the request is combined. */
  #filled: FilledKeys | null = null;

  constructor(node: Participants, source = new FetchedKeys(node), writes?: WriteSet) {
    super(source, writes);
    this.remote = new RemoteCalls(source, this.writes, (key) => node.groupOf(key));
  }

  override begin(protocol: Protocol): void {
    super.begin(protocol);
    this.source.begin();
  }

  /** The request is evaluated from its start. */
  beginRequest({ transaction, isCombined = false }: Pick<Request, 'transaction' | 'isCombined'>): void {
    this.remote.begin(transaction?.calls ?? []);
    this.#filled = isCombined ? new FilledKeys(this.writes, this.source) : null;
  }

  override run(command: Runnable, args: Args): Reply {
    if (this.#filled !== null && showsRevisions(command)) this.abort(NOT_COMBINED);
    return this.source.hasHeads ? this.remote.run(this, command, args) : command.run(this, args);
  }

  afterCall(): void {
    if (this.#filled?.advance() === false) this.abort(NOT_COMBINED);
  }

  /** The new objects of the keys, in the order of their first change. */
  keyWrites(): readonly KeyWrite[] {
    return this.writes.keys().map((name) => writeOf(name, name.written));
  }
}
