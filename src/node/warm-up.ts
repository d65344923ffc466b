/**
 * After its start, a node warms up by locking and unlocking the way lock libraries do
 * (commands/framework/warm-up-spec.ts).
 */
import type { Platform } from '../base/platform.ts';
import { tagOfSlot } from '../base/slots.ts';
import type { Cluster } from '../cluster/api.ts';
import { WriteMark } from '../cluster/work.ts';
import type { DataCommand } from '../commands/framework/spec.ts';

const RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";
const OWNER = '0123456789abcdef';
/** A warm-up that takes longer is abandoned. */
const TIMEOUT_MS = 1_000;

/**
 * Sends the warm-up requests one after the other, so that a client that comes meanwhile waits for one of them only.
 * Does nothing if this node leads no partition, because a leader of another version might not know the command.
 */
export function warmUp(cluster: Cluster, spec: DataCommand, { clock, timers }: Platform): void {
  const own = cluster.partitions().find(({ leader }) => leader === cluster.self.id);
  if (own === undefined) return;
  const key = `{${tagOfSlot(own.firstSlot)}}`;
  const requests = [
    ['SET', key, OWNER, 'NX', 'PX', '30000'],
    ['EVAL', RELEASE, '1', key, OWNER],
    ['KAHUNA.LOCK', 'ACQUIRE', key, OWNER, 'PX', '30000'],
  ];
  const mark = new WriteMark();
  const next = (): void => {
    const request = requests.shift();
    if (request === undefined) return;
    cluster.submit({
      call: { command: spec, argv: [spec.name, key, ...request].map((word) => Buffer.from(word)), database: 0 },
      transaction: null,
      protocol: 2,
      isNoTouch: true,
      deadlineMs: clock.monotonicMs() + TIMEOUT_MS,
      mark,
      complete: () => timers.endOfTick(next),
    });
  };
  next();
}
