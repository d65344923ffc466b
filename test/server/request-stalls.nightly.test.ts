/**
 * No request blocks a node for longer than the others tolerate. Each command is sent to a real node with each of its
 * arguments very long, and repeated very often.
 *
 * A request at the limits takes many seconds. So a case begins with a fraction of that size, and passes if it takes
 * less than that fraction of the time. Otherwise it is repeated with a larger one, and only the full size can fail.
 */
import { strict as assert } from 'node:assert';
import { type KahunaCluster, startKahuna } from '../../compat/harness/kahuna.ts';
import { REFUSED_TIMEOUTS } from '../../src/cluster/members/long-steps.ts';
import { NAME_BYTES_PER_SECOND } from '../../src/commands/framework/request-size.ts';
import { defaultValues } from '../../src/config/live.ts';
import { ARGUMENT_COUNT_MAX } from '../../src/resp/requests.ts';
import { SESSION_ARGUMENTS_MAX } from '../../src/server/limits.ts';
import { argsOf, ENTRIES, type Growth, isWord, requestOf } from './large-requests.ts';
import { StallMeter, UNMEASURED } from './stalls.ts';

const TIMEOUT_MS = defaultValues()['election-timeout'];
/** By nodes that were warned. They are warned from a sixteenth of the limits on. */
const TOLERATED_MS = 3 * TIMEOUT_MS;
const NAME_BYTES_MAX = (NAME_BYTES_PER_SECOND * REFUSED_TIMEOUTS * TIMEOUT_MS) / 1_000;
const SCALES = [1 / 32, 1 / 8, 1];

describe('the longest step of a request', function () {
  this.timeout(300_000);
  let cluster: KahunaCluster;
  let meter: StallMeter;

  async function start(): Promise<void> {
    cluster = await startKahuna({ nodes: 1, args: ['--split-load', '0', '--maxmemory-clients', '1gb'] });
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
    const check = (title: string, growthAt: (scale: number) => Growth): void => {
      it(`causes no election: ${fullName} with ${title}`, async () => {
        for (const scale of SCALES) {
          const { stallMs, error } = await meter.measure(spec.group, requestOf(spec, growthAt(scale)));
          assert.doesNotMatch(error, /internal error|request exceeds|^closed/i);
          const isShort = stallMs < scale * TOLERATED_MS;
          // What it has stored would count against the next request, and a flush deletes no locks.
          if (mayWrite && error === '' && (scale > SCALES[0] || spec.group === 'kahuna')) await stop().then(start);
          if (isShort) return;
          assert.ok(scale < 1, `${Math.round(stallMs)} ms`);
        }
      });
    };
    for (const arg of argsOf(spec)) {
      // The commands of a group read their keys and their integers with the same code.
      const isCommon = arg.type === 'key' || arg.type === 'integer' || arg.type === 'unix-time';
      const kind = isCommon ? `${spec.group} ${arg.type} ${spec.flags.join()}` : `${fullName} ${arg.token} ${arg.name}`;
      if (isWord(arg) && !kinds.has(kind))
        check(`a long ${arg.name}`, (scale) => ({ arg, word: () => Buffer.alloc(scale * NAME_BYTES_MAX, '1') }));
      kinds.add(kind);
      if (arg.multiple !== true) continue;
      const [one, two] = [1, 2].map((count) => requestOf(spec, { arg, count }).length);
      const limit = session === null || session.hasOwnLimit === true ? ARGUMENT_COUNT_MAX : SESSION_ARGUMENTS_MAX;
      check(`many of ${arg.name}`, (scale) => ({ arg, count: Math.floor((scale * limit - one) / (two - one)) }));
    }
  }
});
