import type { PastView } from '../commands/framework/view.ts';
import { PAST_ACROSS_PARTITIONS } from '../resp/errors.ts';
import { ReplyError } from '../resp/reply.ts';

/** Point-in-time reads across partitions go through KAHUNA.ASOF (as-of-view.ts). */
export const NO_HISTORY: PastView = {
  keyAt: refusePast,
  revision: refusePast,
  history: refusePast,
  scanAt: refusePast,
  get floor(): never {
    return refusePast();
  },
};

function refusePast(): never {
  throw new ReplyError(PAST_ACROSS_PARTITIONS);
}
