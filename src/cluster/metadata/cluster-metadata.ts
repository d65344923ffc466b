/** This node's copies of what the metadata group stores. */
import { type GroupId, type LogIndex, METADATA_GROUP } from '../../base/ids.ts';
import type { Platform } from '../../base/platform.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { Job } from '../../partition/evaluate/job.ts';
import { RecordReader } from '../../partition/records/record-reader.ts';
import type { StorageClass } from '../../partition/replica/storage-class.ts';
import type { Reply } from '../../resp/reply.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { WriteMark } from '../work.ts';
import { ReplicatedFunctions } from './function-catalog.ts';
import { type MetadataGroup, ReplicatedScripts } from './script-catalog.ts';
import {
  functionSpecs,
  generationSpecs,
  memberSpecs,
  relationSpecs,
  settingSpecs,
  SharedText,
  type TextGroup,
  userSpecs,
} from './shared-text.ts';

export interface ClusterMetadataHost {
  readonly platform: Platform;
  readonly durable: Pick<StorageClass, 'data' | 'replicas'>;
  readonly calls: {
    call(group: GroupId, command: DataCommand, args: readonly Buffer[], options: { mark: WriteMark }): Promise<Reply>;
  };
  readonly appliedBarrier: { wait(group: GroupId, index: LogIndex): Promise<void>; applied(): void };
}

type Calls = Pick<Job, 'call' | 'transaction'>;

export class ClusterMetadata {
  readonly reader: RecordReader;
  readonly scripts: ReplicatedScripts;
  readonly functions: ReplicatedFunctions;
  readonly users: SharedText;
  readonly members: SharedText;
  readonly generation: SharedText;
  readonly settings: SharedText;
  readonly relations: SharedText;
  /** The texts that a node asks for at its start. */
  readonly #texts: readonly SharedText[];
  /** The texts whose owners decide when to ask for them. */
  readonly #textsOnDemand: readonly SharedText[];
  readonly #polling = new SingleBackgroundTask();
  readonly #appliedBarrier: ClusterMetadataHost['appliedBarrier'];

  constructor({ platform, durable: { data, replicas }, calls, appliedBarrier }: ClusterMetadataHost) {
    this.#appliedBarrier = appliedBarrier;
    this.reader = new RecordReader(data, platform, () => METADATA_SLOT);
    this.reader.onDamage = (error) => {
      const replica = replicas.get(METADATA_GROUP);
      replica?.reader.fail(error);
      return replica !== undefined;
    };
    const group: MetadataGroup & TextGroup = {
      timers: platform.timers,
      call: async (command, args) => {
        const mark = new WriteMark();
        const reply = await calls.call(METADATA_GROUP, command, args, { mark });
        return { reply, index: mark.index };
      },
      appliedEverywhere: (index) => appliedBarrier.wait(METADATA_GROUP, index),
      state: () => replicas.get(METADATA_GROUP)?.applier.state,
    };
    const functions = new SharedText(functionSpecs, this.reader, group);
    this.scripts = new ReplicatedScripts(this.reader, group);
    this.functions = new ReplicatedFunctions(functions);
    this.users = new SharedText(userSpecs, this.reader, group);
    this.members = new SharedText(memberSpecs, this.reader, group);
    this.generation = new SharedText(generationSpecs, this.reader, group);
    this.settings = new SharedText(settingSpecs, this.reader, group);
    this.relations = new SharedText(relationSpecs, this.reader, group);
    this.#texts = [this.users, functions, this.members];
    this.#textsOnDemand = [this.generation, this.settings, this.relations];
  }

  start(): void {
    for (const text of this.#texts) text.start();
    for (const text of this.#textsOnDemand) text.applied();
  }

  /** This node has applied more of the metadata log. */
  applied(): void {
    this.scripts.applied();
    for (const text of this.#texts) text.applied();
    for (const text of this.#textsOnDemand) text.applied();
    this.#appliedBarrier.applied();
  }

  /** For a node that no longer gets the metadata log, but still serves clients. */
  poll(): void {
    this.#polling.run(async () => {
      for (const text of [...this.#texts, this.settings]) await text.refresh();
    });
  }

  /**
   * Fetches the scripts and functions that a request needs and this node lacks; false if it has them. Hot path: asked
   * for each request of another node.
   */
  mustFetch(job: Calls, then: () => void): boolean {
    return hasScript(job) && this.#mustFetch(job, then);
  }

  #mustFetch(job: Calls, then: () => void): boolean {
    const fetchScripts = (): void => {
      if (!this.scripts.mustFetch(job, then)) then();
    };
    return this.functions.mustFetch(job, fetchScripts) || this.scripts.mustFetch(job, then);
  }

  close(): void {
    for (const text of this.#texts) text.close();
  }
}

function hasScript({ call, transaction }: Calls): boolean {
  if (call !== null) return call.command.script !== null;
  return transaction?.calls.some(({ command }) => command.script !== null) ?? false;
}
