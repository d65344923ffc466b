/**
 * Decides which pod of a StatefulSet an update replaces next.
 *
 * The nodes must start together, which takes `podManagementPolicy: Parallel`. With that policy, the rolling update of
 * Kubernetes deletes a pod although one with a lower number is down, and any two nodes may be the majority of a
 * partition. So the StatefulSet has the strategy OnDelete, and these rules apply instead:
 *
 * - A pod whose node runs is replaced only while all other pods are available. That also holds if it is not ready
 *   itself, because it may still vote.
 * - A pod whose node does not run is replaced at once, because the update may be its repair. It is kept while an updated
 *   pod does not work either, so that a bad update does not spread.
 *
 * A step depends only on the present objects, so the program may restart, or run twice, at any time.
 */

/**
 * @param set The StatefulSet.
 * @param pods Its pods, from one listing.
 * @param {number} nowMs
 * @returns {{ action: 'none' } | { action: 'wait', reason: string } | { action: 'evict' | 'delete', pod: object }}
 */
export function nextStep({ metadata, spec, status }, pods, nowMs) {
  if (status.observedGeneration !== metadata.generation) return wait('the controller has not seen the last change');
  const names = Array.from({ length: spec.replicas }, (_, ordinal) => `${metadata.name}-${ordinal}`).reverse();
  const present = names.flatMap((name) => pods.find((pod) => pod.metadata.name === name && !isEnding(pod)) ?? []);
  const available = present.filter((pod) => isAvailable(pod, nowMs, spec.minReadySeconds ?? 0));
  const missing = names.filter((name) => !available.some((pod) => pod.metadata.name === name));
  const isUpdated = (pod) => pod.metadata.labels['controller-revision-hash'] === status.updateRevision;
  const outdated = present.filter((pod) => !isUpdated(pod));

  const updatedOnesWork = present.filter(isUpdated).every((pod) => isWorking(pod, nowMs));
  const stopped = outdated.find((pod) => !isRunning(pod));
  if (stopped !== undefined && present.length === names.length && updatedOnesWork)
    return { action: 'delete', pod: stopped };
  const next = outdated.find((pod) => missing.every((name) => name === pod.metadata.name));
  if (next !== undefined) return { action: 'evict', pod: next };
  return missing.length === 0 ? { action: 'none' } : wait(`not available: ${missing.sort().join(', ')}`);
}

const wait = (reason) => ({ action: 'wait', reason });
const isEnding = (pod) => pod.metadata.deletionTimestamp !== undefined;
const nodeOf = (pod) => pod.status.containerStatuses?.find(({ name }) => name === 'kahuna');
const readinessOf = (pod) => pod.status.conditions?.find(({ type, status }) => type === 'Ready' && status === 'True');
export const isReady = (pod) => readinessOf(pod) !== undefined;
const isRunning = (pod) => isReady(pod) || nodeOf(pod)?.state?.running !== undefined;

/** A container that keeps crashing also runs for a moment each time. One that waits for a majority keeps running. */
const STEADY_MS = 60_000;

function isWorking(pod, nowMs) {
  if (isReady(pod) || !isRunning(pod)) return isReady(pod);
  const { restartCount, state } = nodeOf(pod);
  return restartCount === 0 || Date.parse(state.running.startedAt) + STEADY_MS <= nowMs;
}

function isAvailable(pod, nowMs, minReadySeconds) {
  return isReady(pod) && Date.parse(readinessOf(pod).lastTransitionTime) + minReadySeconds * 1_000 <= nowMs;
}
