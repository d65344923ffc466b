/**
 * All targets: every place at which the server accepts untrusted bytes.
 */
import type { FuzzTarget } from './target.ts';
import { clientTargets } from './targets/clients.ts';
import { logTargets } from './targets/log.ts';
import { linkTargets } from './targets/links.ts';
import { momentTargets } from './targets/as-of-reads.ts';
import { peerTargets } from './targets/peers.ts';
import { recordTargets } from './targets/records.ts';
import { redisFileTargets } from './targets/redis-files.ts';
import { startTargets } from './targets/starting.ts';
import { streamTargets } from './targets/streams.ts';
import { transactionTargets } from './targets/transactions.ts';

export const targets: readonly FuzzTarget[] = [
  ...streamTargets,
  ...clientTargets,
  ...peerTargets,
  ...linkTargets,
  ...transactionTargets,
  ...momentTargets,
  ...recordTargets,
  ...redisFileTargets,
  ...logTargets,
  ...startTargets,
];
