/** What a node (parent-link.ts) and the program that has started it (node-process.ts) agree on. */

export const LINK_DESCRIPTOR = 3;
/**
 * Tells the node that it has a link. The value is a directory that the node removes if its parent ends first, or is
 * empty. The name does not begin with KAHUNA_, because it is not a setting.
 */
export const LINK_VARIABLE = '_KAHUNA_PARENT_LINK';

/** A node first accepts clients, and is ready once every partition has a leader. */
export type StartStage = 'listening' | 'ready';

/** Where a client on this machine reaches the node. */
export interface NodeAddress {
  readonly host: string;
  readonly port: number;
  readonly url: string;
}

export interface StartReport {
  readonly stage: StartStage;
  readonly address: NodeAddress;
  /** Null if the node has no admin port. */
  readonly consoleUrl: string | null;
}
