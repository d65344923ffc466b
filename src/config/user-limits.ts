/** The value of the setting `user-limits`. */
import { INT32_MAX } from '../base/bytes.ts';
import { integer, InvalidValue, memory, text, type ValueKind } from './kinds.ts';

/** For all connections of a user to one node together; 0 = no limit. */
export interface UserLimit {
  readonly connections: number;
  readonly bytes: number;
  readonly commandsPerSecond: number;
}

/** Stands for each user that is not named, except `default`. */
export const OTHER_USERS = '*';

/** Below this, a few idle connections would exceed the limit. */
const BYTES_MIN = 128 * 1024;
const line = text({ max: 65_536 });
const count = integer({ min: 0, max: INT32_MAX });
const size = memory({ min: 0, max: Number.MAX_SAFE_INTEGER });

export const userLimits: ValueKind<ReadonlyMap<string, UserLimit>> = {
  isList: true,
  addsUp: true,
  description: 'groups of: user, connections, memory, commands per second',
  read: (value) => {
    const words = line.read(value, '').match(/[^ ]+/g) ?? [];
    if (words.length % 4 !== 0) throw new InvalidValue(`argument must be ${userLimits.description}`);
    const limits = new Map<string, UserLimit>();
    for (let i = 0; i < words.length; i += 4) {
      const [user = '', connections = '', held = '', rate = ''] = words.slice(i, i + 4);
      const bytes = size.read(held, 0);
      if (bytes !== 0 && bytes < BYTES_MIN) throw new InvalidValue('memory must be 0 or at least 128kb');
      limits.set(user, { connections: count.read(connections, 0), bytes, commandsPerSecond: count.read(rate, 0) });
    }
    return limits;
  },
  write: (limits) =>
    [...limits]
      .map(([user, limit]) => `${user} ${limit.connections} ${limit.bytes} ${limit.commandsPerSecond}`)
      .join(' '),
};
