/**
 * Carries out the steps of plan.mjs. It is part of the chart and not of the image, so it works with the image of any
 * release. Its arguments are the namespace and the name of the StatefulSet, and the address and the port of its probe.
 * The probe succeeds while all pods are updated and available, which is what `helm --wait` waits for.
 */
import { createServer } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { request } from './api.mjs';
import { isReady, nextStep } from './plan.mjs';
import { isReplicaBehind } from './replicas.mjs';

const STEP_EVERY_MS = 2_000;

const [namespace, name, probeHost, probePort] = process.argv.slice(2);
const PODS = `/api/v1/namespaces/${namespace}/pods`;

/** Returns the state for the log. */
async function takeStep() {
  const set = await request('GET', `/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`);
  const labels = Object.entries(set.spec.selector.matchLabels).map(([key, value]) => `${key}=${value}`);
  const { items } = await request('GET', `${PODS}?labelSelector=${encodeURIComponent(labels.join())}`);
  const step = nextStep(set, items, Date.now());
  if (step.action === 'none') return { isDone: true, text: 'all pods are updated and available' };
  if (step.action === 'wait') return { isDone: false, text: `waiting; ${step.reason}` };
  // A pod that is not ready is probably the one that is behind, and the update may be its repair.
  if (isReady(step.pod) && (await isReplicaBehind(items)))
    return { isDone: false, text: 'waiting; a replica is behind (see kahuna-cli status)' };

  const { name: podName, uid, resourceVersion } = step.pod.metadata;
  // The request fails if the pod has changed since the decision.
  const deleteOptions = { preconditions: { uid, resourceVersion } };
  if (step.action === 'delete') {
    await request('DELETE', `${PODS}/${podName}`, deleteOptions);
  } else {
    // An eviction counts against the disruption budget, so it cannot coincide with one by a machine's drain.
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: podName }, deleteOptions };
    await request('POST', `${PODS}/${podName}/eviction`, eviction);
  }
  return { isDone: false, text: `replacing ${podName}` };
}

let state = { isDone: false, text: 'starting' };
// The first process of a container has no default action for a signal.
process.on('SIGTERM', () => process.exit(0));
createServer((_, response) => response.writeHead(state.isDone ? 200 : 503).end(state.text)).listen(
  probePort,
  probeHost,
);
for (;;) {
  const before = state;
  state = await takeStep().catch((error) => ({ isDone: false, text: `failed; ${(error.cause ?? error).message}` }));
  if (state.text !== before.text) console.log(`${new Date().toISOString()} ${state.text}`);
  await pause(STEP_EVERY_MS);
}
