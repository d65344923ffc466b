/**
 * Named points in the code at which a run can strike: short windows between two steps that belong together. A point is
 * a call of a method of the real code. It is watched from outside, like planted bugs, so the code contains nothing for
 * it. A new point is a new entry; points.nightly.test.ts checks that runs pass it, and that a fault there takes effect.
 *
 * A strike comes before the method has done anything, or right after its promise was fulfilled: at a point of the
 * program, not of the event loop. A process killed there does nothing more; data that it had already sent, or passed to
 * its disk, is on its way.
 */
import { Quarantine } from '../../src/cluster/members/quarantine.ts';
import { ReplicatedScripts } from '../../src/cluster/metadata/script-catalog.ts';
import { LeaderSteps } from '../../src/cluster/requests/transactions/leader-steps.ts';
import { Forwarder } from '../../src/cluster/requests/forwarder.ts';
import { ScrubParticipant } from '../../src/cluster/scrub/scrub-participant.ts';
import { SnapshotStage } from '../../src/cluster/snapshots/snapshot-stage.ts';
import { SnapshotInstaller } from '../../src/cluster/snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../../src/cluster/snapshots/snapshot-sender.ts';
import { PartitionKeyspace } from '../../src/partition/evaluate/partition-keyspace.ts';
import { LocalParticipants } from '../../src/partition/evaluate/local-participants.ts';
import { LeaderState } from '../../src/partition/leader/leader-state.ts';
import { Applier } from '../../src/partition/replica/applier.ts';
import { DataReplacement } from '../../src/partition/replica/data-replacement.ts';
import { StorageClass } from '../../src/partition/replica/storage-class.ts';
import { HistoryKeeper } from '../../src/partition/replica/history-keeper.ts';
import { LeaderContext } from '../../src/partition/replica/leader-context.ts';
import { LogWindow } from '../../src/partition/replica/log-window.ts';
import { Replica } from '../../src/partition/replica/replica.ts';
import { RaftCore } from '../../src/raft/core.ts';
import { BatchWriter } from '../../src/storage/data/batch-writer.ts';
import { Replacements } from '../../src/storage/data/install.ts';
import { Sweep } from '../../src/storage/data/collector/sweep.ts';
import { SegmentedLog } from '../../src/storage/log/segmented-log.ts';
import { SegmentFiles } from '../../src/storage/log/segments.ts';
import { InteractiveTransaction } from '../../src/txn/interactive/interactive.ts';
import { TwoPhaseClient } from '../../src/txn/commit/two-phase-client.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { all, type Undo, watched } from './planted/patch.ts';

/** Starts to watch a point: `pass` is called whenever the code reaches it. */
type Point = (pass: () => void) => Undo;

function before<T extends object>(prototype: T, name: keyof T & string): Point {
  return (pass) => watched(prototype, name, { before: pass });
}

function after<T extends object>(prototype: T, name: keyof T & string): Point {
  return (pass) => watched(prototype, name, { fulfilled: pass });
}

/** The point before a coordinator sends this step to a partition. */
function step(row: string): Point {
  return (pass) =>
    watched(LeaderSteps.prototype, 'step', {
      before: (_group, command) => {
        if (isNamed(command) && command.name === row) pass();
      },
    });
}

function isNamed(value: unknown): value is { readonly name: unknown } {
  return typeof value === 'object' && value !== null && 'name' in value;
}

const POINTS = {
  'a leader proposes a batch': before(LeaderContext.prototype, 'propose'),
  'a leadership is handed over': before(RaftCore.prototype, 'transferLeadership'),
  'a leadership ends': before(LeaderState.prototype, 'end'),
  'a flush of the log begins': before(SegmentedLog.prototype, 'flush'),
  'a flush of the log is durable': before(Replica.prototype, 'persisted'),
  'the log goes on in its next file': before(SegmentFiles.prototype, 'advance'),
  'a file of the log is no longer needed': before(SegmentFiles.prototype, 'free'),
  'a log is compacted': before(RaftCore.prototype, 'compact'),
  'a log begins anew behind a snapshot': before(SegmentedLog.prototype, 'stageReset'),
  'a batch goes to the store': before(BatchWriter.prototype, 'write'),
  'an entry was applied': before(Replica.prototype, 'applied'),
  'the members of a group change': before(RaftCore.prototype, 'proposeConfChange'),
  'the log of a moved replica is deleted': before(SegmentedLog.prototype, 'stageRemoval'),
  'the data of a moved replica is gone': before(HistoryKeeper.prototype, 'forget'),
  'a checkpoint begins': before(StorageClass.prototype, 'checkpoint'),
  'the data of a checkpoint is durable': before(LogWindow.prototype, 'checkpointed'),
  'old versions are looked for': before(Sweep.prototype, 'next'),
  'what is kept of the past changes': before(HistoryKeeper.prototype, 'holds'),
  'a snapshot is sent': before(SnapshotSender.prototype, 'send'),
  'a snapshot begins to arrive': after(SnapshotStage.prototype, 'begin'),
  'a part of a snapshot has arrived': after(SnapshotStage.prototype, 'addChunk'),
  'a snapshot has arrived': after(SnapshotStage.prototype, 'complete'),
  'a snapshot is installed': before(SnapshotInstaller.prototype, 'install'),
  'records of a snapshot go to the store': before(Replacements.prototype, 'write'),
  'the records of a snapshot are in the store': before(Replacements.prototype, 'finish'),
  'a snapshot has been installed': after(Replacements.prototype, 'finish'),
  'an applier begins anew': before(Applier.prototype, 'resume'),
  'replicas are compared': before(ScrubParticipant.prototype, 'hash'),
  'a replica goes into quarantine': before(Quarantine.prototype, 'begin'),
  'a replica gets a copy': before(DataReplacement.prototype, 'rebuildFrom'),
  'a quarantine ends': before(Quarantine.prototype, 'end'),
  'a request of another node arrives': before(Forwarder.prototype, 'received'),
  'a database is flushed': before(PartitionKeyspace.prototype, 'flush'),
  'a script is remembered': before(ReplicatedScripts.prototype, 'load'),
  'keys are locked': after(TwoPhaseClient.prototype, 'lockAtOnce'),
  'keys are let go': before(TwoPhaseClient.prototype, 'release'),
  'reads of a transaction are confirmed': after(TwoPhaseClient.prototype, 'confirm'),
  'a command goes to a large collection': step('%TXCALL'),
  'a preparation is sent': step('%TXPREPARE'),
  'a part is prepared': before(LocalParticipants.prototype, 'prepare'),
  'a commit is sent': step('%TXCOMMIT'),
  'a transaction is decided': before(LocalParticipants.prototype, 'decided'),
  'the others are told of a decision': step('%TXRESOLVE'),
  'a part is closed': before(LocalParticipants.prototype, 'close'),
  'a settled transaction is forgotten': step('%TXFORGET'),
  'an interactive transaction commits': before(InteractiveTransaction.prototype, 'commit'),
} as const satisfies Readonly<Record<string, Point>>;

export type PointName = keyof typeof POINTS;

function isPointName(name: string): name is PointName {
  return name in POINTS;
}

export const POINT_NAMES: readonly PointName[] = Object.keys(POINTS).filter(isPointName);

/** Watches the points until the result is called. `pass` is called before the code continues. */
export function watchPoints(names: readonly PointName[], pass: (point: PointName) => void): Undo {
  return all(
    ...names.map((name) =>
      POINTS[name](() => {
        pass(name);
      }),
    ),
  );
}

/** Callbacks that wait for points to be passed. */
export class PointWaits {
  readonly passes = new Map<PointName, number>();
  readonly #waits = new Map<PointName, Wait[]>();

  /** Calls back when some node passes the point, after `skipped` passes. */
  once(point: PointName, skipped: number, reached: Reached): void {
    const waits = this.#waits.get(point) ?? [];
    waits.push({ left: skipped, reached });
    this.#waits.set(point, waits);
  }

  passed(point: PointName, machine: SimMachine): void {
    this.passes.set(point, (this.passes.get(point) ?? 0) + 1);
    const waits = this.#waits.get(point);
    if (waits === undefined) return;
    const due = waits.filter((wait) => wait.left-- === 0);
    if (due.length === 0) return;
    const left = waits.filter((wait) => !due.includes(wait));
    this.#waits.set(point, left);
    for (const { reached } of due) reached(machine);
  }

  /** Drops all callbacks. */
  end(): void {
    this.#waits.clear();
  }
}

type Reached = (machine: SimMachine) => void;

interface Wait {
  /** Number of passes to skip. */
  left: number;
  readonly reached: Reached;
}
