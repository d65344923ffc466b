/** Bugs of rate limits, and of updates of sequences. */
import { EvaluationView } from '../../../src/partition/evaluate/evaluation-view.ts';
import { ONCE_NAMESPACE } from '../../../src/values/value.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const brief = { partitions: 1, clientCount: 2, thinkMs: 30, faultTimeMs: 2_000, faults: [] };

export const THROTTLE_BUGS: readonly PlantedBug[] = [
  {
    name: 'the state of a rate limit expires before its bucket is full',
    plant: () =>
      method(
        EvaluationView.prototype,
        'put',
        (put) =>
          function (this: EvaluationView, namespace, key, value, expiresAtMs, options) {
            const earlyMs = key.startsWith('throttle:') ? Math.min(expiresAtMs, this.nowMs + 500) : expiresAtMs;
            put.call(this, namespace, key, value, earlyMs, options);
          },
      ),
    options: aimed({ ...brief, workloads: ['throttle'] }),
    caughtBy: 'throttle',
  },
  {
    name: 'a repeated reservation forgets the increment that it was made with',
    plant: () =>
      method(
        EvaluationView.prototype,
        'put',
        (put) =>
          function (this: EvaluationView, namespace, key, value, expiresAtMs, options) {
            if (namespace !== ONCE_NAMESPACE) return put.call(this, namespace, key, value, expiresAtMs, options);
            const [incarnation, count, , last] = String(value).split(' ').map(Number);
            put.call(this, namespace, key, [incarnation, count, last - count + 1, last].join(' '), expiresAtMs);
          },
      ),
    options: aimed({ ...brief, workloads: ['sequenceUpdate'] }),
    caughtBy: 'sequenceUpdate',
  },
];
