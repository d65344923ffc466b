/** Renders the chart with Helm, and describes the parts of Kubernetes objects that the checks read. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { parseAllDocuments } from 'yaml';

import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { temporaryFolder } from '../../harness/process.ts';

export const NAMESPACE = 'shop';
export const CHART = join(PROJECT_FOLDER, 'deploy/helm/kahuna');

type Labels = Readonly<Record<string, string>>;

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: 'HTTP' | 'HTTPS' };
}

export interface ContainerSpec {
  readonly name: string;
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly valueFrom: {
      readonly fieldRef?: { readonly fieldPath: string };
      readonly secretKeyRef?: { readonly name: string; readonly key: string };
    };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

export interface PodTemplate {
  readonly metadata: { readonly labels: Labels };
  readonly spec: {
    readonly initContainers?: readonly ContainerSpec[];
    readonly containers: readonly [ContainerSpec];
    readonly volumes: readonly {
      readonly name: string;
      readonly secret?: { readonly secretName: string };
      readonly persistentVolumeClaim?: { readonly claimName: string };
    }[];
  };
}

interface Specs {
  StatefulSet: { readonly replicas: number; readonly serviceName: string; readonly template: PodTemplate };
  Service: { readonly clusterIP?: string; readonly publishNotReadyAddresses?: boolean; readonly selector: Labels };
  Deployment: { readonly template: PodTemplate };
  Job: { readonly template: PodTemplate };
  CronJob: { readonly jobTemplate: { readonly spec: Specs['Job'] } };
  Certificate: { readonly secretName: string; readonly dnsNames: readonly string[] };
  PodDisruptionBudget: { readonly selector: { readonly matchLabels: Labels } };
  ServiceMonitor: { readonly selector: { readonly matchLabels: Labels } };
  Secret: undefined;
}

export interface Manifest<Kind extends keyof Specs = keyof Specs> {
  readonly kind: Kind;
  readonly metadata: { readonly name: string; readonly labels: Labels; readonly annotations?: Labels };
  readonly spec: Specs[Kind];
  readonly data?: Labels;
}

export function ofKind<Kind extends keyof Specs>(manifests: readonly Manifest[], kind: Kind): Manifest<Kind>[] {
  return manifests.filter((manifest) => manifest.kind === kind) as Manifest<Kind>[];
}

export function only<Kind extends keyof Specs>(manifests: readonly Manifest[], kind: Kind): Manifest<Kind> {
  const [first, second] = ofKind(manifests, kind);
  if (first === undefined || second !== undefined) throw new Error(`the chart must have exactly one ${kind}`);
  return first;
}

export function selects(selector: Labels, labels: Labels): boolean {
  return Object.entries(selector).every(([key, value]) => labels[key] === value);
}

export class Helm {
  readonly #program: string;
  readonly #folder = temporaryFolder('values');
  #count = 0;

  constructor(program: string) {
    this.#program = program;
  }

  async lint(values: object): Promise<void> {
    await this.#call(['lint', '--strict', CHART], values);
  }

  async render(release: string, values: object, ...flags: readonly string[]): Promise<Manifest[]> {
    const documents = parseAllDocuments(await this.#call(['template', release, CHART, ...flags], values));
    return documents.flatMap((document) => {
      const [error] = document.errors;
      if (error !== undefined) throw error;
      return (document.toJS() as Manifest | null) ?? [];
    });
  }

  async #call(args: readonly string[], values: object): Promise<string> {
    const file = join(this.#folder, `${++this.#count}.json`);
    writeFileSync(file, JSON.stringify(values));
    const flags = ['--namespace', NAMESPACE, '--kube-version', '1.30.0', '--values', file];
    return (await promisify(execFile)(this.#program, [...args, ...flags])).stdout;
  }
}
