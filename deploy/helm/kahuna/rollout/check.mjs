/**
 * A hook that lets `helm upgrade` succeed only if the update can begin. It waits until the pod of main.mjs runs. Its own
 * pod has the same labels and account, so a network policy that keeps one from the API also stops the other. Its
 * arguments are the namespace and the checksum of that pod.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { request } from './api.mjs';

const CHECK_EVERY_MS = 1_000;
/** Below the deadline of the job, which would delete this pod with its log. */
const WAIT_MS_MAX = 180_000;
const SELECTOR = encodeURIComponent('app.kubernetes.io/component=rollout');

const [namespace, checksum] = process.argv.slice(2);

async function findObstacle() {
  const { items } = await request('GET', `/api/v1/namespaces/${namespace}/pods?labelSelector=${SELECTOR}`);
  const pods = items.filter(({ metadata }) => metadata.annotations?.checksum === checksum);
  if (pods.some(({ status }) => status.containerStatuses?.every(({ state }) => state.running))) return null;
  return 'the rollout pod does not run; `kubectl get events` says why';
}

process.on('SIGTERM', () => process.exit(1));
for (;;) {
  const obstacle = await findObstacle().catch((error) => `the API has failed: ${(error.cause ?? error).message}`);
  if (obstacle === null) break;
  console.log(`no node is updated, because ${obstacle}`);
  if (performance.now() > WAIT_MS_MAX) process.exit(1);
  await pause(CHECK_EVERY_MS);
}
