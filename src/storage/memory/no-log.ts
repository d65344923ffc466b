import type { RaftLog } from '../log/types.ts';

const ignore = (): void => undefined;

/** The log of a group that lives in memory: Raft's core has the entries, and nothing ever waits for a flush. */
export const NO_LOG: RaftLog = {
  recovered: new Map(),
  releaseRecovered: ignore,
  stageEntries: ignore,
  stageHardState: ignore,
  stageCompaction: ignore,
  stageCheckpoint: ignore,
  stageReset: ignore,
  stageRemoval: ignore,
  stageProbe: ignore,
  hasStaged: false,
  stagedBytes: 0,
  isFlushing: false,
  writtenChunks: 0,
  completedSteps: 0,
  flush: (done) => {
    done();
  },
  sizeBytes: 0,
  heldBytes: () => 0,
  close: () => Promise.resolve(),
};
