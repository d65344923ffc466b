/**
 * Stands in for the kubelet beside a real control plane. The pod of the Deployment `rollout` runs as a real process, with
 * the files of its volumes and the token of its service account. The pods of nodes only get a status.
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { freePorts } from '../../harness/ports.ts';
import { ServerProcess } from '../../harness/process.ts';
import { pause } from '../../harness/wait.ts';
import { CORE, type ControlPlane } from './control-plane.ts';

const SYNC_EVERY_MS = 200;
/**
 * A node takes time to start. If it were ready at once, the API server's retry of a concurrent eviction would count the
 * new pod as disrupted, which blocks the budget for two minutes.
 */
const STARTUP_MS = 1_500;
const HOST = '127.0.0.1';

export type Health = 'ready' | 'unready' | 'crashing' | 'succeeded';

interface VolumeSource {
  readonly configMap?: { readonly name: string };
  readonly serviceAccountToken?: { readonly path: string };
}

export interface LivePod {
  readonly metadata: { readonly name: string; readonly uid: string; readonly labels: Readonly<Record<string, string>> };
  readonly spec: {
    readonly serviceAccountName: string;
    readonly containers: readonly [
      {
        readonly name: string;
        readonly command: readonly string[];
        readonly args: readonly string[];
        readonly env: readonly { readonly name: string; readonly value?: string }[];
        readonly ports?: readonly [{ readonly containerPort: number }];
        readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
      },
    ];
    readonly volumes: readonly (VolumeSource & {
      readonly name: string;
      readonly projected?: { readonly sources: readonly VolumeSource[] };
    })[];
  };
}

interface Rollout {
  readonly process: ServerProcess;
  readonly port: number;
  /** The last answer of its probe. */
  text: string;
}

export class Kubelet {
  /** Decides the status of a node's pod. */
  healthOf: (pod: LivePod) => Health = () => 'ready';
  /** The names of the nodes' pods, in the order of their creation. */
  readonly created: string[] = [];
  readonly #plane: ControlPlane;
  /** By the id of the pod. */
  readonly #reported = new Map<string, Health>();
  readonly #readyAtMs = new Map<string, number>();
  readonly #rollouts = new Map<string, Rollout>();
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(plane: ControlPlane) {
    this.#plane = plane;
    this.#ended = this.#run();
  }

  /** What the probes of the running `rollout` pods have answered last. */
  get rolloutStates(): string[] {
    return [...this.#rollouts.values()].map(({ text }) => text);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
    await Promise.all([...this.#rollouts.values()].map(({ process }) => process.kill()));
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const { items } = await this.#plane.call<{ items: LivePod[] }>('GET', `${CORE}/pods`);
      for (const [uid, { process }] of this.#rollouts) {
        if (items.some(({ metadata }) => metadata.uid === uid)) continue;
        this.#rollouts.delete(uid);
        if (process.isRunning) assert.equal((await process.terminate()).wasForced, false);
      }
      for (const pod of items) {
        const isNode = pod.metadata.labels['app.kubernetes.io/component'] === 'node';
        if (isNode && !this.#reported.has(pod.metadata.uid)) this.created.push(pod.metadata.name);
        await this.#report(pod, isNode ? this.#healthOfNode(pod) : await this.#probe(pod));
      }
      await pause(SYNC_EVERY_MS);
    }
  }

  #healthOfNode(pod: LivePod): Health {
    const readyAtMs = this.#readyAtMs.get(pod.metadata.uid) ?? performance.now() + STARTUP_MS;
    this.#readyAtMs.set(pod.metadata.uid, readyAtMs);
    const health = this.healthOf(pod);
    return health === 'ready' && performance.now() < readyAtMs ? 'unready' : health;
  }

  async #report({ metadata: { name, uid }, spec }: LivePod, health: Health): Promise<void> {
    if (this.#reported.get(uid) === health) return;
    this.#reported.set(uid, health);
    const [ready, isCrashing] = [health === 'ready', health === 'crashing'];
    const started = health === 'succeeded' ? { terminated: { exitCode: 0 } } : { running: {} };
    const state = isCrashing ? { waiting: { reason: 'CrashLoopBackOff' } } : started;
    const status = {
      phase: health === 'succeeded' ? 'Succeeded' : 'Running',
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: new Date().toISOString() }],
      containerStatuses: [{ name: spec.containers[0].name, ready, state, restartCount: Number(isCrashing) }],
    };
    await this.#plane.call('PATCH', `${CORE}/pods/${name}/status`, { metadata: { uid }, status }).catch((error) => {
      // The pod has been deleted, or replaced by one with another id.
      if (![404, 409, 422].includes(error.status) || (error.status === 422 && !/uid/.test(error.message))) throw error;
    });
  }

  async #probe(pod: LivePod): Promise<Health> {
    const rollout = this.#rollouts.get(pod.metadata.uid) ?? (await this.#start(pod));
    if (pod.spec.containers[0].name === 'check' && rollout.process.end?.code === 0) return 'succeeded';
    assert.ok(rollout.process.isRunning, rollout.process.logTail());
    // It does not listen at once.
    const response = await fetch(`http://${HOST}:${rollout.port}/`).catch(() => null);
    rollout.text = (await response?.text()) ?? '';
    return response?.ok === true ? 'ready' : 'unready';
  }

  async #start({ metadata: { name, uid }, spec }: LivePod): Promise<Rollout> {
    const [container] = spec.containers;
    const root = join(this.#plane.folder, name);
    for (const { name: volumeName, mountPath } of container.volumeMounts) {
      const volume = spec.volumes.find((one) => one.name === volumeName) ?? assert.fail(`no volume ${volumeName}`);
      mkdirSync(root + mountPath, { recursive: true });
      for (const source of volume.projected?.sources ?? [volume]) {
        for (const [file, content] of Object.entries(await this.#filesOf(source, spec.serviceAccountName)))
          writeFileSync(join(root, mountPath, file), content);
      }
    }
    const [port = 0] = await freePorts(1);
    const replaced = { '$(POD_IP)': HOST, [container.ports?.[0].containerPort ?? 0]: String(port) };
    const local = (word: string): string => replaced[word] ?? (word.startsWith('/') ? root + word : word);
    const [program, ...args] = [...container.command, ...container.args].map(local);
    assert.equal(program, 'node');
    const env = {
      ...Object.fromEntries(container.env.map((variable) => [variable.name, local(variable.value ?? '')])),
      KUBERNETES_SERVICE_HOST: this.#plane.host,
      KUBERNETES_SERVICE_PORT: String(this.#plane.port),
    };
    const started = ServerProcess.start({ name, command: process.execPath, args, env, logFile: `${root}.log` });
    const rollout = { process: started, port, text: '' };
    this.#rollouts.set(uid, rollout);
    return rollout;
  }

  async #filesOf({ configMap, serviceAccountToken }: VolumeSource, account: string): Promise<Record<string, string>> {
    if (serviceAccountToken === undefined) {
      const path = `${CORE}/configmaps/${configMap?.name}`;
      return (await this.#plane.call<{ data: Record<string, string> }>('GET', path)).data;
    }
    const path = `${CORE}/serviceaccounts/${account}/token`;
    const { status } = await this.#plane.call<{ status: { token: string } }>('POST', path, { spec: {} });
    return { [serviceAccountToken.path]: status.token };
  }
}
