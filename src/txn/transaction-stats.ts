/**
 * Counts the outcomes of transactions across partitions that this node coordinates or settles, for INFO. CONFIG
 * RESETSTAT zeroes them.
 */
export class TransactionStats {
  committed = 0;
  /** Attempts that ended because another transaction interfered; most of them were repeated. */
  conflicts = 0;
  /** Requests that this node sent to another coordinator because their keys were contended. */
  forwarded = 0;
  /** Transactions whose outcome the client does not know. */
  uncertain = 0;
  /** Transactions that a leader on this node settled because the coordinator was silent. */
  settled = 0;

  reset(): void {
    this.committed = 0;
    this.conflicts = 0;
    this.forwarded = 0;
    this.uncertain = 0;
    this.settled = 0;
  }
}
