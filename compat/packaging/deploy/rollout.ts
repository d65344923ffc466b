/** Updates of a release, with Helm and a real control plane. kubelet.ts says what runs in the pods. */
import assert from 'node:assert/strict';
import { join } from 'node:path';

import { waitFor } from '../../harness/wait.ts';
import { adviceIfMissing, extractRelease, RELEASE_0_3 } from '../upgrade/releases.ts';
import { check } from './checks.ts';
import { APPS, CORE, ControlPlane } from './control-plane.ts';
import { LIMIT_MS } from './engine.ts';
import { Kubelet, type LivePod } from './kubelet.ts';
import { CHART, NAMESPACE } from './manifests.ts';

const SET = `${APPS}/statefulsets/kahuna`;
const CHART_PATH = 'deploy/helm/kahuna';
const ALL = ['kahuna-2', 'kahuna-1', 'kahuna-0'];
const IMMUTABLE = /updates to statefulset spec .* are forbidden/;

interface Scene {
  readonly plane: ControlPlane;
  readonly kubelet: Kubelet;
}

const soon = (what: string, look: () => Promise<boolean> | boolean): Promise<unknown> =>
  waitFor({ what, timeoutMs: LIMIT_MS, everyMs: 200 }, look);

export async function checkRollouts(): Promise<void> {
  const plane = await ControlPlane.start();
  const scene = { plane, kubelet: new Kubelet(plane) };
  const steps: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
    [`upgrade from the chart of ${RELEASE_0_3.name}`]: checkReleasedChart,
    'install, adopt a release': checkAdoption,
    'a pod is down': checkPodDown,
    'a pod fails midway': checkFailureMidway,
    'bad update, rollback': checkRollback,
    'a quota': checkQuota,
    'grow the volumes': checkGrowth,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!(await check(`kubernetes: ${name}`, () => step(scene)))) break;
  }
  await scene.kubelet.stop();
  await plane.stop();
}

function upgrade({ plane }: Scene, values: string, ...flags: readonly string[]): Promise<void> {
  return plane.helm('upgrade', 'kahuna', CHART, '--reuse-values', '--set', values, ...flags);
}

/** Waits until the controller has acted on the last change, and the update waits for this pod alone. */
async function waitsFor({ plane, kubelet }: Scene, name: string): Promise<void> {
  type Generations = { metadata: { generation: number }; status: { observedGeneration: number } };
  await soon(`an update that waits for ${name}`, async () => {
    const { metadata, status } = await plane.call<Generations>('GET', SET);
    assert.equal(status.observedGeneration, metadata.generation);
    assert.deepEqual(new Set(kubelet.rolloutStates), new Set([`waiting; not available: ${name}`]));
    return true;
  });
}

/** Lets all pods become ready, and returns those that were replaced since the last call. */
async function finish({ kubelet }: Scene): Promise<string[]> {
  kubelet.healthOf = () => 'ready';
  await soon('the end of the update', () => kubelet.rolloutStates.join() === 'all pods are updated and available');
  return kubelet.created.splice(0);
}

/** The first upgrade already keeps the majority, with either way to pass the values, and Helm can undo it. */
async function checkReleasedChart(scene: Scene): Promise<void> {
  const { plane, kubelet } = scene;
  const advice = adviceIfMissing(RELEASE_0_3.commit);
  if (advice !== null) throw new Error(advice);
  const released = join(await extractRelease(RELEASE_0_3.commit, CHART_PATH), CHART_PATH);
  const secrets = async (): Promise<object> =>
    (await plane.call<{ data: object }>('GET', `${CORE}/secrets/kahuna`)).data;
  await plane.helm('install', 'kahuna', released, '--set', 'minReadySeconds=0', '--wait');
  assert.equal(kubelet.created.splice(0).length, ALL.length);
  const firstSecrets = await secrets();

  kubelet.healthOf = ({ metadata }) => (metadata.name === 'kahuna-0' ? 'unready' : 'ready');
  await soon('a pod is down', async () => (await statusOfSet(scene)).readyReplicas === ALL.length - 1);
  await plane.helm('upgrade', 'kahuna', CHART, '--set', 'minReadySeconds=0');
  await soon('a pod is replaced', () => kubelet.created.length > 0);
  await waitsFor(scene, 'kahuna-0');
  assert.deepEqual(kubelet.created, ['kahuna-0']);
  assert.deepEqual(await finish(scene), ['kahuna-0', 'kahuna-2', 'kahuna-1']);

  await plane.helm('rollback', 'kahuna', '--wait');
  await soon('the pods of the release', () => kubelet.created.length >= ALL.length);
  assert.deepEqual(kubelet.created.splice(0), ALL);

  // The values then lack every key that the chart has gained since.
  await upgrade(scene, 'settings.maxmemory=50mb', '--wait');
  assert.deepEqual(await finish(scene), ALL);
  assert.deepEqual(await secrets(), firstSecrets);

  await plane.helm('uninstall', 'kahuna', '--wait');
  await soon('no pod is left', async () => (await plane.call<{ items: [] }>('GET', `${CORE}/pods`)).items.length === 0);
}

async function statusOfSet({ plane }: Scene): Promise<{ readyReplicas: number }> {
  return (await plane.call<{ status: { readyReplicas: number } }>('GET', SET)).status;
}

/** A release whose pods Kubernetes has replaced so far gets the safe rollout, and `--wait` waits for its end. */
async function checkAdoption(scene: Scene): Promise<void> {
  const { plane, kubelet } = scene;
  await plane.helm('install', 'kahuna', CHART, '--set', 'safeRollout=false,minReadySeconds=0', '--wait');
  assert.equal(kubelet.created.splice(0).length, 3);
  await upgrade(scene, 'safeRollout=true,settings.maxmemory=100mb', '--wait');
  assert.deepEqual(kubelet.created.splice(0), ALL);
}

async function checkPodDown(scene: Scene): Promise<void> {
  const { kubelet } = scene;
  kubelet.healthOf = ({ metadata }) => (metadata.name === 'kahuna-0' ? 'unready' : 'ready');
  await waitsFor(scene, 'kahuna-0');
  await upgrade(scene, 'settings.maxmemory=200mb');
  await soon('a pod is replaced', () => kubelet.created.length > 0);
  await waitsFor(scene, 'kahuna-0');
  assert.deepEqual(kubelet.created, ['kahuna-0']);
  assert.deepEqual(await finish(scene), ['kahuna-0', 'kahuna-2', 'kahuna-1']);
}

/** The change is that of `kubectl rollout restart`, which Helm does not see. */
async function checkFailureMidway(scene: Scene): Promise<void> {
  const { plane, kubelet } = scene;
  // kahuna-0 is down by the time that the new kahuna-2 is ready, and stays down when it is replaced.
  let isDown = false;
  kubelet.healthOf = ({ metadata }) => {
    if (metadata.name === 'kahuna-0') return (isDown = kubelet.created.length > 0) ? 'unready' : 'ready';
    return metadata.name === 'kahuna-2' && kubelet.created.length > 0 && !isDown ? 'unready' : 'ready';
  };
  const annotations = { 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() };
  await plane.call('PATCH', SET, { spec: { template: { metadata: { annotations } } } });
  await soon('two pods are replaced', () => kubelet.created.length >= 2);
  await waitsFor(scene, 'kahuna-0');
  assert.deepEqual(kubelet.created, ['kahuna-2', 'kahuna-0']);
  assert.deepEqual(await finish(scene), ['kahuna-2', 'kahuna-0', 'kahuna-1']);
}

async function checkRollback(scene: Scene): Promise<void> {
  const { plane, kubelet } = scene;
  const isBad = ({ spec }: LivePod): boolean => spec.containers[0].args.includes('--maxmemory=bad');
  kubelet.healthOf = (pod) => (isBad(pod) ? 'crashing' : 'ready');
  await upgrade(scene, 'settings.maxmemory=bad');
  await waitsFor(scene, 'kahuna-2');
  await plane.helm('rollback', 'kahuna');
  await soon('the bad pod is replaced', () => kubelet.created.length >= 2);
  assert.deepEqual(await finish(scene), ['kahuna-2', 'kahuna-2']);
}

/** A quota that demands limits lets the update pass. One that has no room for its pod makes Helm fail. */
async function checkQuota(scene: Scene): Promise<void> {
  const { plane, kubelet } = scene;
  const quota = `${CORE}/resourcequotas/memory`;
  const limitTo = async (size: string): Promise<void> => {
    await plane.call('PATCH', quota, { spec: { hard: { 'limits.memory': size } } });
    type Quota = { status: { hard?: Record<string, string> } };
    await soon(
      'the quota',
      async () => (await plane.call<Quota>('GET', quota)).status.hard?.['limits.memory'] === size,
    );
  };
  await plane.call('POST', `${CORE}/resourcequotas`, { metadata: { name: 'memory' } });
  await limitTo('8Gi');
  await upgrade(scene, 'podLabels.team=db', '--no-hooks=false');
  await soon('all pods are replaced', () => kubelet.created.length === ALL.length);
  assert.deepEqual(await finish(scene), ALL);
  assert.deepEqual((await plane.call<{ items: [] }>('GET', `${CORE}/pods?labelSelector=team!%3Ddb`)).items, []);

  await limitTo('1Gi');
  await assert.rejects(
    upgrade(scene, 'jobs.resources.requests.cpu=200m', '--no-hooks=false', '--timeout=5s'),
    /post-upgrade/,
  );
  await plane.call('DELETE', `/apis/batch/v1/namespaces/${NAMESPACE}/jobs/kahuna-rollout-check`);
  await plane.call('DELETE', quota);
}

/** The steps of the manual. A storage driver would bind the claims, and then resize their volumes. */
async function checkGrowth(scene: Scene): Promise<void> {
  const { plane, kubelet } = scene;
  // A new StatefulSet lacks the annotation of `kubectl rollout restart`, and so would replace the pods that have it.
  await plane.call('PATCH', SET, { spec: { template: { metadata: { annotations: null } } } });
  await soon('pods without the annotation', () => kubelet.created.length === ALL.length);
  await finish(scene);
  const storageClass = { metadata: { name: 'growing' }, provisioner: 'example.com/none', allowVolumeExpansion: true };
  await plane.call('POST', '/apis/storage.k8s.io/v1/storageclasses', storageClass);
  const claimOf = (pod: string): string => `${CORE}/persistentvolumeclaims/data-${pod}`;
  const resources = { requests: { storage: '20Gi' } };
  for (const claim of ALL.map(claimOf)) {
    await plane.call('PATCH', claim, { spec: { storageClassName: 'growing' } });
    await plane.call('PATCH', `${claim}/status`, { status: { phase: 'Bound', capacity: { storage: '10Gi' } } });
    await plane.call('PATCH', claim, { spec: { resources } });
  }
  await assert.rejects(upgrade(scene, 'persistence.size=20Gi'), IMMUTABLE);
  await plane.call('DELETE', `${SET}?propagationPolicy=Orphan`);
  await soon('the StatefulSet is gone', () =>
    plane.call('GET', SET).then(
      () => false,
      ({ status }) => status === 404,
    ),
  );
  await upgrade(scene, 'persistence.size=20Gi,replicas=4', '--wait');
  assert.deepEqual(await finish(scene), ['kahuna-3'], 'no pod is replaced');
  for (const claim of [...ALL, 'kahuna-3'].map(claimOf))
    assert.deepEqual((await plane.call<{ spec: { resources: object } }>('GET', claim)).spec.resources, resources);
  await assert.rejects(plane.helm('rollback', 'kahuna', '2'), IMMUTABLE);
}
