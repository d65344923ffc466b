/** Sends requests to the Kubernetes API, with the pod's service account. */
import { readFile } from 'node:fs/promises';
import { isIPv6 } from 'node:net';

const REQUEST_MS_MAX = 10_000;

const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, TOKEN_FILE: tokenFile } = process.env;
const origin = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;

export async function request(method, path, body) {
  // The kubelet renews the token.
  const token = await readFile(tokenFile, 'utf8');
  const response = await fetch(origin + path, {
    method,
    headers: { Authorization: `Bearer ${token.trim()}`, 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(REQUEST_MS_MAX),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: status ${response.status}: ${text.trim()}`);
  return JSON.parse(text);
}
