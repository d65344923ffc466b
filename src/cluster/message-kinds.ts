/**
 * Kinds of messages between nodes, in addition to those of the link itself. On the wire: append-only. Each belongs
 * to a version of the cluster or is advisory (versions.ts), and never changes its layout.
 */
export const MESSAGE_KINDS = {
  raft: 16,
  /** A request for a partition's leader. */
  request: 17,
  /** Its answer, or that it must be repeated at another leader. */
  answer: 18,
  /** The client of a request is gone. */
  cancel: 19,
  /** The sender leads a partition and serves. */
  serving: 20,
  /** Asks for the number of voters that hold an index (WAIT). */
  waitQuery: 21,
  waitAnswer: 22,
  /** The address at which clients reach the sender. */
  address: 23,
  /** Asks whether the receiver has applied an index of a group, and the answer. */
  appliedQuery: 24,
  appliedAnswer: 25,
  /** CLIENT UNBLOCK for a request that waits at the receiver, and the answer whether it waited. */
  unblock: 26,
  unblockAnswer: 27,
  /** The groups whose replicas at the sender have neither voted nor stored an entry (bootstrap.ts). */
  blank: 28,
  /** The sender's replica of a group is damaged: the receiver, which leads it, sends a copy. */
  rebuildRequest: 29,
  /** Reads for partitions that the receiver leads, and the answers. */
  reads: 30,
  readAnswers: 31,
  snapshotHeader: 32,
  snapshotRecords: 33,
  snapshotEnd: 34,
  snapshotResult: 35,
  /** Comparing replicas (scrub.ts): the request of a leader, the finding of a replica, the verdict of the leader. */
  scrubRequest: 40,
  scrubFinding: 41,
  scrubVerdict: 42,
  /** Long work of a partition makes progress (work-progress.ts). */
  progress: 43,
  /** A message of PUBLISH, and the number of its receivers at a node (message-bus.ts). */
  publication: 44,
  publicationTaken: 45,
  /** Asks for the subscriptions at a node, and the answer (subscription-queries.ts). */
  subscriptionQuery: 46,
  subscriptionAnswer: 47,
  /** Asks for the changes that the receiver commits, sends them, and confirms that they were taken (changes.ts). */
  changesWanted: 48,
  changes: 49,
  changesTaken: 50,
  /** Asks whether all changes up to now have arrived. */
  changesFence: 51,
  /** The events of keys that the sender's subscribers may hear (message-bus.ts). */
  eventDemand: 52,
  /** The newest data format that the sender reads (greeting.ts). */
  format: 53,
  /** A node asks to become a member, and the answer (joining.ts). */
  joinRequest: 54,
  joinAnswer: 55,
  /** The list of members that the sender knows (members.ts). */
  members: 56,
  /** The newest version of the cluster that the sender knows (greeting.ts). */
  protocol: 58,
  /** The sender shuts down, and leads nothing any more (leaderships.ts). It has no content. */
  shuttingDown: 60,
  /** The sizes and request rates of the partitions that the sender leads (load-metrics.ts). */
  loads: 61,
  /** The sender's port for clients that speak TLS (peers.ts). */
  tlsPort: 62,
  /** How far the sender is with a merge of two partitions (merge-stages.ts). */
  mergeStage: 66,
  /** Asks what a voter of the ephemeral class remembers, and the answer (voter-probe.ts). */
  ephemeralQuery: 67,
  ephemeralAnswer: 68,
  /**
   * A group has quiesced; some groups have woken; the sender's coalesced heartbeat for all quiesced groups
   * (quiescer.ts).
   */
  quiesced: 78,
  awake: 79,
  coalescedHeartbeat: 80,
  /** The sender's disk has little free space, or enough again (disk-reports.ts). */
  diskSpace: 90,
} as const;
