/**
 * Stands in for Kubernetes, and for Helm's hooks: runs the pods and jobs of a rendered chart. It does what the
 * StatefulSet controller, the kubelet and the chart's rollout do, but skips their pauses (minReadySeconds, preStop, probe periods).
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';
import { text } from 'node:stream/consumers';

import type { ServerProcess } from '../../harness/process.ts';
import { waitFor } from '../../harness/wait.ts';
import { type Credentials, issueCertificate } from './certificates.ts';
import { type Container, type Engine, LIMIT_MS } from './engine.ts';
import {
  type ContainerSpec,
  type Manifest,
  NAMESPACE,
  ofKind,
  only,
  type PodTemplate,
  type Probe,
} from './manifests.ts';
import type { Endpoint } from './traffic.ts';

/** The pause before the first restart of a container, and before later ones. */
const FIRST_RESTART_MS = 100;
const LATER_RESTART_MS = 10_000;
const DOMAIN = `${NAMESPACE}.svc.cluster.local`;

export interface Pod {
  readonly container: Container & Required<Pick<Container, 'host'>>;
  /** How the container has ended each time before it was restarted. */
  readonly exitCodes: (number | null)[];
  process: ServerProcess;
  state: 'starting' | 'ready' | 'deleted';
}

export class Release {
  readonly engine: Engine;
  readonly #pods = new Map<number, Pod>();
  readonly #secrets: readonly Manifest[];
  readonly #credentials: Credentials | undefined;
  #manifests: readonly Manifest[];

  /** Later renderings have other random secrets, because Helm cannot look up the first ones. They are ignored. */
  constructor(engine: Engine, manifests: readonly Manifest[]) {
    this.engine = engine;
    this.#manifests = manifests;
    this.#secrets = ofKind(manifests, 'Secret');
    const spec = ofKind(manifests, 'Certificate')[0]?.spec;
    this.#credentials = spec && issueCertificate(engine.volume(spec.secretName), spec.dnsNames);
  }

  get name(): string {
    return only(this.#manifests, 'StatefulSet').metadata.name;
  }

  get #template(): PodTemplate {
    return only(this.#manifests, 'StatefulSet').spec.template;
  }

  get #serviceHost(): string {
    return `${this.name}.${DOMAIN}`;
  }

  /** The pods behind the client service. The last ones come first, so that jobs talk to nodes that they remove. */
  get endpoints(): readonly Endpoint[] {
    const tls = this.#credentials && { ...this.#credentials, servername: this.#serviceHost };
    const port = this.engine.port(6379);
    const password = this.#secret(this.name, 'password');
    return [...this.#pods]
      .filter(([, { state }]) => state === 'ready')
      .sort(([a], [b]) => b - a)
      .map(([, { container }]) => ({ host: container.host.address, port, password, ...(tls && { tls }) }));
  }

  pod(ordinal: number): Pod {
    return this.#pods.get(ordinal) ?? assert.fail(`there is no pod ${ordinal}`);
  }

  /** Runs the jobs of a Helm hook, and returns their output. */
  async runHooks(manifests: readonly Manifest[], hook: string): Promise<string> {
    let output = '';
    for (const { metadata, spec } of ofKind(manifests, 'Job')) {
      // It needs the real API, so rollout.ts runs it.
      if (metadata.name.endsWith('-rollout-check')) continue;
      if (metadata.annotations?.['helm.sh/hook']?.split(',').includes(hook) === true)
        output += await this.runJob(spec.template);
    }
    return output;
  }

  async runJob(template: PodTemplate): Promise<string> {
    let output = '';
    for (const spec of [...(template.spec.initContainers ?? []), ...template.spec.containers])
      output += await this.engine.run(this.#containerOf(template, spec, spec.name));
    return output;
  }

  /** As `kubectl exec`. */
  exec(ordinal: number, command: readonly string[]): Promise<string> {
    const { env, mounts } = this.pod(ordinal).container;
    return this.engine.run({ name: 'exec', command, env, mounts });
  }

  /** Creates and deletes pods until their number is right, and replaces the others if their template has changed. */
  async apply(manifests: readonly Manifest[] = this.#manifests): Promise<void> {
    const before = JSON.stringify(this.#template);
    this.#manifests = manifests;
    const { replicas } = only(manifests, 'StatefulSet').spec;
    await Promise.all([...this.#pods.keys()].filter((i) => i >= replicas).map((i) => this.delete(i)));
    const kept = [...this.#pods.keys()].sort((a, b) => b - a);
    const missing = Array.from({ length: replicas }, (_, i) => i).filter((i) => !this.#pods.has(i));
    await Promise.all(missing.map((ordinal) => this.ready(this.create(ordinal))));
    if (JSON.stringify(this.#template) === before) return;
    let freed = this.engine.newAddress();
    for (const ordinal of kept) {
      const { address } = this.pod(ordinal).container.host;
      assert.equal(await this.delete(ordinal), 0, 'the exit code after SIGTERM');
      // An address is soon used again, so another node may answer where the name server last placed this one.
      await this.ready(this.create(ordinal, freed));
      freed = address;
    }
  }

  create(ordinal: number, address = this.engine.newAddress()): Pod {
    const name = `${this.name}-${ordinal}`;
    const { serviceName, template } = only(this.#manifests, 'StatefulSet').spec;
    const host = { name: `${name}.${serviceName}.${DOMAIN}`, address };
    const container = {
      ...this.#containerOf(template, template.spec.containers[0], name, `zone-${ordinal % 3}`),
      host,
    };
    const pod: Pod = { container, exitCodes: [], process: this.engine.start(container), state: 'starting' };
    this.#pods.set(ordinal, pod);
    this.#restartAtExit(pod);
    return pod;
  }

  #restartAtExit(pod: Pod): void {
    void pod.process.ended.then(({ code }) => {
      if (pod.state === 'deleted') return;
      pod.exitCodes.push(code);
      this.#setState(pod, 'starting');
      const restart = (): void => {
        if (pod.state === 'deleted') return;
        pod.process = this.engine.start(pod.container);
        this.#restartAtExit(pod);
      };
      setTimeout(restart, pod.exitCodes.length === 1 ? FIRST_RESTART_MS : LATER_RESTART_MS);
    });
  }

  /** Returns the exit code. The name keeps its old address until a new pod is published, as in a cache. */
  async delete(ordinal: number, how: 'gracefully' | 'kill' = 'gracefully'): Promise<number | null> {
    const pod = this.pod(ordinal);
    this.#setState(pod, 'deleted');
    this.#pods.delete(ordinal);
    return (await (how === 'kill' ? pod.process.kill() : pod.process.terminate(LIMIT_MS))).code;
  }

  async uninstall(): Promise<void> {
    await Promise.all([...this.#pods.keys()].map((ordinal) => this.delete(ordinal, 'kill')));
  }

  async ready(pod: Pod): Promise<void> {
    await this.awaitProbe(pod, 'startupProbe', 200);
    await this.awaitProbe(pod, 'readinessProbe', 200);
    this.#setState(pod, 'ready');
  }

  async awaitProbe(pod: Pod, kind: `${'startup' | 'readiness' | 'liveness'}Probe`, status: number): Promise<void> {
    const { httpGet } = this.#template.spec.containers[0][kind] ?? assert.fail(`the pod has no ${kind}`);
    const what = `status ${status} for the ${kind} of ${pod.container.name}`;
    await waitFor(
      { what, timeoutMs: LIMIT_MS, everyMs: 200 },
      async () => pod.exitCodes.length > 0 || (await this.get(pod, httpGet)).status === status,
    );
    assert.deepEqual(pod.exitCodes, [], `${pod.container.name} has ended: ${pod.process.logTail()}`);
  }

  /** Asks the admin port. Like the kubelet, it presents no certificate. */
  async get(pod: Pod, { path, port, scheme }: Probe['httpGet']): Promise<{ status: number; body: string }> {
    const named = this.#template.spec.containers[0].ports?.find(({ name }) => name === port);
    const options = {
      host: pod.container.host.address,
      port: this.engine.port(named?.containerPort ?? assert.fail(`the pod has no port ${port}`)),
      path,
      ca: this.#credentials?.ca,
      servername: this.#serviceHost,
      signal: AbortSignal.timeout(10_000),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (scheme === 'HTTPS' ? getSecure : getPlain)(options, resolve).on('error', reject);
    });
    return { status: response.statusCode ?? 0, body: await text(response) };
  }

  #setState(pod: Pod, state: Pod['state']): void {
    pod.state = state;
    this.engine.publish(
      this.#serviceHost,
      this.endpoints.map(({ host }) => host),
    );
  }

  #secret(name: string, key: string): string {
    const encoded = this.#secrets.find(({ metadata }) => metadata.name === name)?.data?.[key];
    return Buffer.from(encoded ?? assert.fail(`the secret ${name} has no ${key}`), 'base64').toString('utf8');
  }

  #containerOf({ spec }: PodTemplate, container: ContainerSpec, name: string, zone = ''): Container {
    const fields: Readonly<Record<string, string>> = {
      'metadata.name': name,
      'metadata.uid': randomUUID().replaceAll('-', ''),
      "metadata.labels['topology.kubernetes.io/zone']": zone,
    };
    const env: Record<string, string> = {};
    for (const { name: variable, valueFrom } of container.env ?? []) {
      const { fieldRef, secretKeyRef } = valueFrom;
      const value = secretKeyRef
        ? this.#secret(secretKeyRef.name, secretKeyRef.key)
        : fields[fieldRef?.fieldPath ?? ''];
      env[variable] = value ?? assert.fail(`${variable} has an unknown source`);
    }
    const expanded = (word: string): string =>
      word.replace(/\$\$|\$\((\w+)\)/g, (all, variable?: string) =>
        variable === undefined ? '$' : (env[variable] ?? all),
      );
    const mounts = container.volumeMounts.map(({ name: volumeName, mountPath }) => {
      const volume = spec.volumes.find((one) => one.name === volumeName);
      const shared = volume?.secret?.secretName ?? volume?.persistentVolumeClaim?.claimName;
      return [mountPath, shared ?? `${volumeName}-${name}`] as const;
    });
    return { name, command: [...container.command, ...container.args].map(expanded), env, mounts: new Map(mounts) };
  }
}
