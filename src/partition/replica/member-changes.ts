/** Changes the members of a replica's group. Such an entry must wait until the leader has no open batch. */
import type { NodeId } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import { isJoint } from '../../raft/membership.ts';
import type { ConfChange } from '../../raft/types.ts';

export function isSoleMember({ confState }: RaftCore, node: NodeId): boolean {
  const { voters, votersOutgoing, learners } = confState;
  return voters.length === 1 && votersOutgoing.length === 0 && learners.length === 0 && voters[0] === node;
}

export class MemberChanges {
  readonly #core: RaftCore;
  readonly #wake: () => void;
  #wanted: ConfChange | null = null;

  constructor(core: RaftCore, wake: () => void) {
    this.#core = core;
    this.#wake = wake;
  }

  /**
   * Changes the members soon, if this replica still leads then and the last change is complete. The caller looks at
   * `core.confState` for the outcome.
   */
  change(change: ConfChange): void {
    this.#wanted = change;
    this.#wake();
  }

  /** True from `change` until the change is committed, or given up. */
  get isChanging(): boolean {
    const { confState, confIndex, commitIndex } = this.#core;
    return this.#wanted !== null || isJoint(confState) || confIndex > commitIndex;
  }

  /** Call it while no batch is open. Returns the change that has begun, if any. */
  propose(): ConfChange | null {
    this.#core.leaveJoint();
    const change = this.#wanted;
    this.#wanted = null;
    return change === null || this.#core.proposeConfChange(change) === 0 ? null : change;
  }
}
