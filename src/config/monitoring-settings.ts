/** The settings of logs, latency statistics and the HTTP service. */
import { COMMAND_LOG_SETTINGS } from './command-log-settings.ts';
import { addressList, integer, oneOf, text, yesNo } from './kinds.ts';
import { percentiles } from './redis-kinds.ts';
import { own, redis, redisLive } from './specs.ts';
import { LONG_MAX } from './units.ts';

export const MONITORING_SETTINGS = {
  loglevel: redisLive('monitoring', {
    kind: oneOf(['debug', 'verbose', 'notice', 'warning', 'nothing'], {
      trace: 'debug',
      info: 'notice',
      warn: 'warning',
      silent: 'nothing',
    }),
    default: 'notice',
    aliases: ['log-level'],
    doc: 'Verbosity of the log. `info` and `warn` are accepted as synonyms of `notice` and `warning`.',
  }),
  'audit-log': own('monitoring', {
    kind: text({ description: 'path' }),
    default: '',
    doc:
      'File that records administrative commands and failed logins. If empty, there is no audit log. See [audit ' +
      'log](../operations/security.md#audit-log).',
  }),
  'admin-port': own('monitoring', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 0,
    doc: 'Port of the HTTP service for the web console, metrics and health checks. 0 disables the service.',
  }),
  'admin-bind': own('monitoring', {
    kind: addressList,
    default: ['127.0.0.1'],
    doc: 'Addresses on which the HTTP service listens, in the notation of `bind`.',
  }),
  ...COMMAND_LOG_SETTINGS,
  'latency-monitor-threshold': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }, 'ms'),
    default: 0,
    doc: 'Events that take longer than this are recorded for `LATENCY`. 0 disables the latency monitor.',
  }),
  'latency-tracking': redisLive('monitoring', {
    kind: yesNo,
    default: true,
    doc: 'Whether `INFO latencystats` reports the latency of each command.',
  }),
  'latency-tracking-info-percentiles': redisLive('monitoring', {
    kind: percentiles,
    default: [50, 99, 99.9],
    doc: 'The percentiles that `INFO latencystats` reports.',
  }),
  'acllog-max-len': redisLive('monitoring', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc: 'Number of entries that `ACL LOG` retains. Values above 10,000 count as 10,000.',
  }),
  'enable-debug-command': redis('monitoring', {
    kind: oneOf(['no', 'yes', 'local']),
    default: 'yes',
    doc:
      'Who may call `DEBUG`, which is harmless in Kahuna: nobody (`no`), all clients (`yes`), or clients on the ' +
      'same machine (`local`).',
  }),
};
