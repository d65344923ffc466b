/** The interface through which the view of a transaction has commands evaluated at other nodes (remote-calls.ts). */
import type { Args } from '../commands/framework/args.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { View } from '../commands/framework/view.ts';
import type { JobCall } from '../partition/evaluate/job.ts';
import type { KeyName } from '../partition/records/key-locks.ts';
import type { SentCall } from '../partition/records/transaction-messages.ts';
import type { Protocol, Reply } from '../resp/reply.ts';
import type { ValueBlob } from '../values/blob.ts';
import type { Called } from './step-replies.ts';

/** A change of a key; the same object stands for the same change in later evaluations of the transaction. */
export interface Written {
  readonly object: ValueBlob | null;
  readonly forgetsPast: boolean;
  /** As in KeyWrite; null: the object has all that the key holds. */
  readonly elements: Map<string, string | undefined> | null;
}

/** A request to the partition in which all of the keys lie. */
export interface RemoteRequest {
  /**
   * Asks for the answers to `calls`, or for all elements of the keys. These come in one answer or, if there are many,
   * from a copy of one key (copied-elements.ts).
   */
  readonly kind: 'calls' | 'elements' | 'copy';
  readonly names: readonly KeyName[];
  /** For a copy: the order of its elements will be needed. */
  readonly isIndexed?: boolean;
  /** The transaction's changes of the keys so far. */
  readonly written: readonly (Written | null)[];
  readonly protocol: Protocol;
  readonly calls: readonly SentCall[];
}

/** Evaluates commands in remote partitions. */
export interface RemoteEvaluator {
  /** Begins an evaluation. `calls` are the commands of EXEC. */
  begin(calls: readonly JobCall[]): void;
  run(command: DataCommand, args: Args, through: View): Reply;
  /**
   * The remote requests that must be answered for an evaluation that threw this exception. Call it before the rollback.
   */
  remoteRequestsFor(thrown: unknown): readonly RemoteRequest[];
  answered(remoteRequest: RemoteRequest, called: Called): void;
  /** The answers so far are not needed again. */
  forget(): void;
  /** The current command has an alternative to reading the elements locally. */
  readonly isAvoiding: boolean;
}
