/** Asks the nodes whether a replica is behind. A ready pod may have one, and could not stand in for the next to stop. */
import http from 'node:http';
import https from 'node:https';

const ANSWER_MS_MAX = 3_000;

/** A release without this check answers 404, and a network policy may block it. Readiness alone decides then. */
export async function isReplicaBehind(pods) {
  const statuses = await Promise.all(pods.filter(({ status }) => status.podIP !== undefined).map(statusOf));
  return statuses.includes(503);
}

function statusOf({ metadata, spec, status }) {
  const { ports, readinessProbe } = spec.containers.find(({ name }) => name === 'kahuna');
  const options = {
    host: status.podIP,
    port: ports.find(({ name }) => name === 'admin').containerPort,
    path: '/readyz/replicas',
    // As with the kubelet's probes, no secret is sent, and no certificate names the address of a pod.
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
  };
  return new Promise((resolve) => {
    const client = readinessProbe.httpGet.scheme === 'HTTPS' ? https : http;
    client
      .get(options, (response) => resolve(response.resume().statusCode))
      .on('error', (error) => {
        console.log(`${metadata.name} could not be asked about its replicas: ${error.message}`);
        resolve(null);
      });
  });
}
