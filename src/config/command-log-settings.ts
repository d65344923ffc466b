/** The settings of the logs that SLOWLOG and COMMANDLOG show. Valkey has a second name for those of the slow log. */
import { integer, memory } from './kinds.ts';
import { redisLive } from './specs.ts';

const MAX = Number.MAX_SAFE_INTEGER;
const length = { kind: integer({ min: 0, max: MAX }), default: 128 };
const size = { kind: sizeOrOff(), default: 1024 * 1024 };

function sizeOrOff(): ReturnType<typeof memory> {
  const kind = memory({ min: 0, max: MAX });
  return {
    ...kind,
    description: `${kind.description}, or -1`,
    read: (text, place) => (text === '-1' ? -1 : kind.read(text, place)),
  };
}

export const COMMAND_LOG_SETTINGS = {
  'slowlog-log-slower-than': redisLive('monitoring', {
    kind: integer({ min: -1, max: MAX }, 'µs'),
    default: 10_000,
    aliases: ['commandlog-execution-slower-than'],
    doc:
      'Commands that take longer than this are recorded in the slow log (`SLOWLOG`). 0 records all commands, ' +
      'and -1 records none.',
  }),
  'slowlog-max-len': redisLive('monitoring', {
    ...length,
    aliases: ['commandlog-slow-execution-max-len'],
    doc: 'Number of entries that the slow log retains. Values above 100,000 count as 100,000.',
  }),
  'commandlog-request-larger-than': redisLive('monitoring', {
    ...size,
    doc: 'Commands whose arguments have at least this many bytes are recorded for `COMMANDLOG`. -1 records none.',
  }),
  'commandlog-large-request-max-len': redisLive('monitoring', {
    ...length,
    doc: 'Number of entries that the log of large requests retains. Values above 100,000 count as 100,000.',
  }),
  'commandlog-reply-larger-than': redisLive('monitoring', {
    ...size,
    doc: 'Commands whose reply has at least this many bytes are recorded for `COMMANDLOG`. -1 records none.',
  }),
  'commandlog-large-reply-max-len': redisLive('monitoring', {
    ...length,
    doc: 'Number of entries that the log of large replies retains. Values above 100,000 count as 100,000.',
  }),
};
