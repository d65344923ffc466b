/** The states of a request at the leader of its partition, and the transitions between them. */
import { unreachable } from '../../base/assert.ts';

export type JobState =
  /** No leader has the job: it was not submitted yet, is on its way to the next leader, or is complete. */
  | 'outside'
  /** It starts in a later time slice, because this one is used up or it must learn the latest revision first. */
  | 'deferred'
  /** An earlier request of its session waits. */
  | 'behind'
  /** The earlier requests of its session are done, and it starts before all deferred ones if time is left. */
  | 'released'
  | 'running'
  /** Its evaluation continues in the next tick. */
  | 'paused'
  /** It waits for a key to change, or for a transaction to release one. */
  | 'blocked'
  /** It waits for work that is done on its behalf, such as a disk read or eviction. */
  | 'suspended'
  /** Its wait is over, and it is evaluated again before all deferred ones. */
  | 'ready'
  /** Its answer waits for a commit, or for a confirmation of leadership. */
  | 'answered';

/** No state follows itself, so a job cannot be queued twice. */
export function mayFollow(next: JobState, state: JobState): boolean {
  switch (next) {
    case 'outside':
      return state !== 'outside';
    case 'released':
      return state === 'behind';
    case 'running':
      return state !== 'running' && state !== 'behind' && state !== 'answered';
    case 'deferred':
    case 'behind':
    case 'paused':
    case 'blocked':
    case 'suspended':
      return state === 'running';
    case 'ready':
      return state === 'paused' || state === 'blocked' || state === 'suspended';
    case 'answered':
      return state === 'running' || state === 'suspended';
    default:
      return unreachable(next);
  }
}
