/**
 * No request keeps a node busy for an election timeout. Each command is sent to a real node with each of its arguments
 * as long, and as often, as the limits allow.
 */
import { strict as assert } from 'node:assert';
import { type KahunaCluster, startKahuna } from '../../compat/harness/kahuna.ts';
import { sizeLimitsOf } from '../../src/commands/framework/request-size.ts';
import { defaultValues } from '../../src/config/live.ts';
import { ARGUMENT_COUNT_MAX } from '../../src/resp/requests.ts';
import { SESSION_ARGUMENTS_MAX } from '../../src/server/limits.ts';
import { argsOf, ENTRIES, type Growth, isWord, requestOf } from './large-requests.ts';
import { StallMeter, UNMEASURED } from './stalls.ts';

describe('the longest step of a request', function () {
  this.timeout(300_000);
  let cluster: KahunaCluster;
  let meter: StallMeter;

  async function start(): Promise<void> {
    cluster = await startKahuna({ nodes: 1, args: ['--split-load', '0'] });
    meter = await StallMeter.open(cluster);
  }

  async function stop(): Promise<void> {
    meter.close();
    await cluster.nodes[0].kill();
    await cluster.stop();
  }

  before(start);
  after(stop);

  const kinds = new Set<string>();
  for (const { spec, fullName, session, mayWrite } of ENTRIES.filter((entry) => !UNMEASURED.test(entry.fullName))) {
    const { namesBytesMax, wordsMax } = sizeLimitsOf(spec);
    const check = (title: string, growth: Growth): void => {
      it(`is shorter than the election timeout: ${fullName} with ${title}`, async () => {
        const { stallMs, error } = await meter.measure(spec.group, requestOf(spec, growth));
        // The deletion of what it has stored would count against the next request.
        if (mayWrite && error === '') await stop().then(start);
        assert.doesNotMatch(error, /internal error|^closed/i);
        assert.ok(stallMs < defaultValues()['election-timeout'], `${Math.round(stallMs)} ms`);
      });
    };
    for (const arg of argsOf(spec)) {
      // The commands of a group read their keys and their integers with the same code.
      const isCommon = arg.type === 'key' || arg.type === 'integer' || arg.type === 'unix-time';
      const kind = isCommon ? `${spec.group} ${arg.type} ${spec.flags.join()}` : `${fullName} ${arg.token} ${arg.name}`;
      if (isWord(arg) && !kinds.has(kind))
        check(`a long ${arg.name}`, { arg, word: () => Buffer.alloc(namesBytesMax, '1') });
      kinds.add(kind);
      if (arg.multiple !== true) continue;
      const [one, two] = [1, 2].map((count) => requestOf(spec, { arg, count }).length);
      const limit = session === null || session.hasOwnLimit === true ? ARGUMENT_COUNT_MAX : SESSION_ARGUMENTS_MAX;
      check(`many of ${arg.name}`, { arg, count: Math.floor((Math.min(limit, wordsMax) - one) / (two - one)) });
    }
  }
});
