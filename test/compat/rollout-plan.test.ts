/** The order in which the Helm chart replaces pods. compat/packaging/deploy tries it with a real control plane. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { nextStep } from '../../deploy/helm/kahuna/rollout/plan.mjs';

const NOW_MS = 100_000;
/** `fresh` is ready, but not yet for minReadySeconds. `restarted` runs between two crashes, and `recovered` after one. */
const STATES = [
  'ready',
  'fresh',
  'unready',
  'restarted',
  'recovered',
  'crashed',
  'pending',
  'ending',
  'absent',
] as const;
type Described = `${'old' | 'new'} ${(typeof STATES)[number]}`;

function podsOf(described: Described, ordinal: number): object[] {
  const [revision, state] = described.split(' ');
  const isReady = ['ready', 'fresh', 'ending'].includes(state);
  const metadata = { name: `db-${ordinal}`, labels: { 'controller-revision-hash': revision } };
  const lastTransitionTime = new Date(NOW_MS - (state === 'fresh' ? 9_000 : 10_000)).toISOString();
  const restartCount = Number(['restarted', 'recovered', 'crashed'].includes(state));
  const startedAt = new Date(NOW_MS - (state === 'recovered' ? 60_000 : 5_000)).toISOString();
  const status = {
    conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime }],
    containerStatuses: [
      { name: 'kahuna', restartCount, state: state === 'crashed' ? { waiting: {} } : { running: { startedAt } } },
    ],
  };
  if (state === 'absent') return [];
  if (state === 'ending') return [{ metadata: { ...metadata, deletionTimestamp: lastTransitionTime }, status }];
  return [{ metadata, status: state === 'pending' ? {} : status }];
}

function step(pods: readonly Described[], { replicas = pods.length, generation = 1 } = {}): string {
  const set = {
    metadata: { name: 'db', generation },
    spec: { replicas, minReadySeconds: 10 },
    status: { observedGeneration: 1, updateRevision: 'new' },
  };
  const { action, pod } = nextStep(set, pods.flatMap(podsOf), NOW_MS);
  return pod === undefined ? action : `${action} ${pod.metadata.name.slice(3)}`;
}

describe('the rollout of the Helm chart', () => {
  it('stops a running node only while all others are available, and never replaces an updated pod', async () => {
    const state = fc.oneof(fc.constant('ready' as const), fc.constantFrom(...STATES));
    const pod = fc.tuple(fc.constantFrom('old', 'new'), state).map((words) => words.join(' ') as Described);
    const property = fc.property(fc.array(pod, { minLength: 3, maxLength: 5 }), (pods) => {
      const [action, ordinal] = step(pods).split(' ');
      const areDone = pods.every((one) => one === 'new ready');
      assert.equal(action === 'none', areDone);
      if (pods.every((one) => one.endsWith(' ready')) && !areDone) assert.equal(action, 'evict');
      if (ordinal === undefined) return;
      assert.match(pods[Number(ordinal)], action === 'delete' ? /^old (crashed|pending)$/ : /^old /);
      if (action === 'evict') assert.ok(pods.toSpliced(Number(ordinal), 1).every((one) => one.endsWith(' ready')));
    });
    await fc.assert(property, { numRuns: 2_000 });
  });

  it('begins with the pod that is down, or else with the last one', () => {
    assert.equal(step(['old ready', 'old ready', 'old ready']), 'evict 2');
    assert.equal(step(['old unready', 'old ready', 'old ready']), 'evict 0');
    assert.equal(step(['new unready', 'old ready', 'old ready']), 'wait');
    assert.equal(step(['old ready', 'old ready', 'new fresh']), 'wait');
  });

  it('repairs a cluster in which no node runs, one pod at a time', () => {
    assert.equal(step(['old crashed', 'old pending', 'old crashed']), 'delete 2');
    assert.equal(step(['old crashed', 'old pending', 'new unready']), 'delete 1');
    assert.equal(step(['old crashed', 'old pending', 'new recovered']), 'delete 1');
    for (const last of ['old ending', 'old absent', 'new pending'] as const)
      assert.equal(step(['old crashed', 'old pending', last]), 'wait');
  });

  it('does not spread an update that crashes', () => {
    for (const last of ['new crashed', 'new restarted'] as const)
      assert.equal(step(['old crashed', 'old ready', last]), 'wait');
  });

  it('waits for the revision of the last change, and ignores pods beyond the number of replicas', () => {
    assert.equal(step(['new ready', 'new ready', 'old ready'], { generation: 2 }), 'wait');
    assert.equal(step(['old ready', 'old ready', 'old ready', 'old crashed'], { replicas: 3 }), 'evict 2');
  });
});
