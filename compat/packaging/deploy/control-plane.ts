/** The real API server and controllers of Kubernetes, with their etcd, on loopback and for this check alone. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';

import { provide } from '../../harness/conda.ts';
import { type EtcdCluster, startEtcd } from '../../harness/etcd.ts';
import { freePorts } from '../../harness/ports.ts';
import { ServerProcess, temporaryFolder } from '../../harness/process.ts';
import { waitFor } from '../../harness/wait.ts';
import { issueCertificate } from './certificates.ts';
import { LIMIT_MS } from './engine.ts';
import { NAMESPACE } from './manifests.ts';

const CONTROLLERS =
  'statefulset,deployment,replicaset,job,resourcequota,disruption,' +
  'garbagecollector,serviceaccount,root-ca-certificate-publisher-controller';

export const CORE = `/api/v1/namespaces/${NAMESPACE}`;
export const APPS = `/apis/apps/v1/namespaces/${NAMESPACE}`;

export class ControlPlane {
  readonly folder = temporaryFolder('kubernetes');
  readonly host = 'localhost';
  readonly port: number;
  readonly #etcd: EtcdCluster;
  readonly #token = randomUUID();
  readonly #ca = issueCertificate(this.folder, [this.host]).ca;
  readonly #kubeconfig = join(this.folder, 'kubeconfig');
  readonly #processes: ServerProcess[] = [];

  private constructor(etcd: EtcdCluster, port: number) {
    this.#etcd = etcd;
    this.port = port;
  }

  /** Its namespace enforces the `restricted` pod security standard. */
  static async start(): Promise<ControlPlane> {
    const programs = dirname(provide('kubernetes'));
    const [port = 0] = await freePorts(1);
    const plane = new ControlPlane(await startEtcd(provide('etcd'), 1), port);
    await plane.#start(programs);
    return plane;
  }

  async #start(programs: string): Promise<void> {
    const cluster = { server: `https://${this.host}:${this.port}`, 'certificate-authority': 'ca.crt' };
    const kubeconfig = {
      clusters: [{ name: 'own', cluster }],
      users: [{ name: 'own', user: { token: this.#token } }],
      contexts: [{ name: 'own', context: { cluster: 'own', user: 'own', namespace: NAMESPACE } }],
      'current-context': 'own',
    };
    writeFileSync(this.#kubeconfig, JSON.stringify(kubeconfig), { mode: 0o600 });
    writeFileSync(join(this.folder, 'tokens'), `${this.#token},admin,admin,system:masters\n`);
    const run = (name: string, flags: string): void => {
      const [command, logFile] = [join(programs, name), join(this.folder, `${name}.log`)];
      this.#processes.push(ServerProcess.start({ name, command, args: flags.split(/\s+/), logFile, cwd: this.folder }));
    };
    run(
      'kube-apiserver',
      `--etcd-servers=${this.#etcd.clientUrls.join()} --bind-address=127.0.0.1 --secure-port=${this.port}
       --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --service-cluster-ip-range=192.0.2.0/24
       --tls-cert-file=tls.crt --tls-private-key-file=tls.key --token-auth-file=tokens --authorization-mode=RBAC
       --service-account-issuer=own --service-account-key-file=tls.crt --service-account-signing-key-file=tls.key`,
    );
    await this.#awaitObject('/readyz');
    run(
      'kube-controller-manager',
      `--kubeconfig=kubeconfig --controllers=${CONTROLLERS} --root-ca-file=ca.crt --leader-elect=false --secure-port=0`,
    );
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await this.call('POST', '/api/v1/namespaces', { metadata: { name: NAMESPACE, labels } });
    await this.#awaitObject(`${CORE}/serviceaccounts/default`);
  }

  async #awaitObject(path: string): Promise<void> {
    const found = await waitFor<object>(
      { what: path, timeoutMs: LIMIT_MS, everyMs: 500 },
      () => this.#processes.find(({ isRunning }) => !isRunning) ?? this.call('GET', path),
    );
    if (found instanceof ServerProcess) throw new Error(`${found.name} has ended: ${found.logTail()}`);
  }

  /** Calls the API as its administrator. An error has the HTTP status as `status`. */
  async call<T = object>(method: string, path: string, body?: object): Promise<T> {
    const headers = {
      Authorization: `Bearer ${this.#token}`,
      'Content-Type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    };
    const { host, port } = this;
    const options = { host, port, method, path, headers, ca: this.#ca, signal: AbortSignal.timeout(LIMIT_MS) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on('error', reject).end(JSON.stringify(body));
    });
    const [status, answer] = [response.statusCode ?? 0, await text(response)];
    if (status >= 300) throw Object.assign(new Error(`${method} ${path}: ${answer}`), { status });
    return (response.headers['content-type'] === 'application/json' ? JSON.parse(answer) : answer) as T;
  }

  /** Hooks run only with `--no-hooks=false`. Helm gets none of the user's variables, which may name a cluster. */
  async helm(command: string, ...args: readonly string[]): Promise<void> {
    const env = { HOME: this.folder, KUBECONFIG: this.#kubeconfig };
    await promisify(execFile)(provide('helm'), [command, '--no-hooks', '--timeout', `${LIMIT_MS}ms`, ...args], { env });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((started) => started.kill()));
    await this.#etcd.stop();
  }
}
