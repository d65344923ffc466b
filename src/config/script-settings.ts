/** The settings that limit Lua scripts. */
import { duration, integer, memory } from './kinds.ts';
import { looserLimit, own, ownShared, redisShared } from './specs.ts';
import { DAY, GB, LONG_MAX, MB, MINUTE } from './units.ts';

export const SCRIPT_SETTINGS = {
  'lua-time-limit': redisShared('scripts', {
    kind: integer({ min: 0, max: LONG_MAX }, 'ms'),
    default: 5000,
    aliases: ['busy-reply-threshold'],
    doc:
      'Once a script has run for this long, other clients that need its partition receive a `BUSY` error, and ' +
      '`SCRIPT KILL` can stop the script if it has not written. With 0, those clients wait instead.',
  }),
  'lua-time-max': ownShared('scripts', {
    kind: duration({ min: 0, max: DAY }),
    default: MINUTE,
    reconcile: looserLimit,
    doc:
      'A script that runs longer than this is aborted, even if it has written, and none of its writes are ' +
      'applied. 0 means no limit.',
  }),
  'lua-memory-limit': own('scripts', {
    kind: memory({ min: MB, max: GB }),
    default: 64 * MB,
    doc: 'Maximum memory of one script. A script that exceeds it fails, and none of its writes are applied.',
  }),
};
