/**
 * The report that a node gives about itself, and the collection of all reports. A report has fields of INFO, and the
 * further fields that this file names. It contains no secret and no name or value of a key.
 */
import type { GroupId } from '../../base/ids.ts';
import type { NodeReport } from '../../cluster/api.ts';
import type { NodeDescription } from '../../cluster/status.ts';
import { textOf } from '../../config/live.ts';
import { checkedFields, type InfoFields } from '../observe/info-sections.ts';
import type { ServerComponents } from '../server-components.ts';
import { CHECKED_SETTINGS } from './checks.ts';
import { diskOf, type NodeFacts } from './node-facts.ts';

export const REPORT_TIMEOUT_MS = 2_000;
const SETTING = 'setting:';

export interface ReportedNode extends NodeFacts {
  /** 0 if the node has no console. */
  readonly adminPort: number;
  readonly hasAdminTls: boolean;
  /** See BackupJobs.readWallMs. */
  readonly backupReadWallMs: number;
}

export interface Reports {
  /** By the node's name. */
  readonly answers: ReadonlyMap<string, ReportedNode>;
  /** Connected nodes that did not answer in time. */
  readonly silent: readonly string[];
  /** By name, the time since this node has last heard from each node; Infinity if never since its own start. */
  readonly unheardMs: ReadonlyMap<string, number>;
}

export function ownReport(server: ServerComponents): NodeReport {
  const { values } = server.settings;
  const { locks } = server.cluster.keyspaceStats;
  const fields: InfoFields = [
    ...checkedFields(server),
    ...CHECKED_SETTINGS.map((name) => [SETTING + name, textOf(values, name)] as const),
    ...[...server.cluster.rebalancing.requestRates].map(([group, rate]) => [`rate${group}`, rate] as const),
    ...server.cluster.replicaStatus().map(({ group, keyCount }) => [`keys${group}`, keyCount] as const),
    [`${SETTING}cluster-secret`, values['cluster-secret'] === '' ? '' : 'set'],
    ['needs_no_password', Number(server.users.default.isForAll)],
    ['locks_granted', locks.lock.acquisitions + locks.key.acquisitions],
    ['admin_port', values['admin-port']],
    ['admin_tls', Number(values['admin-tls'])],
    ['backup_read_ms', server.backupJobs.readWallMs],
  ];
  return new Map(fields.map(([name, value]) => [name, Buffer.from(String(value)).toString('latin1')]));
}

/** Requests per second of a partition; undefined unless the node has led it for some seconds. */
export function rateAt({ fields }: NodeFacts, partition: GroupId): string | undefined {
  return fields.get(`rate${partition}`);
}

/** The keys in the node's replica of a partition; undefined if it has no replica, or its release does not say. */
export function keyCountAt({ fields }: NodeFacts, partition: GroupId): string | undefined {
  return fields.get(`keys${partition}`);
}

export class ReportCollector {
  readonly #server: ServerComponents;
  #running: Promise<Reports> | null = null;

  constructor(server: ServerComponents) {
    this.#server = server;
  }

  /** Concurrent callers share one collection, so that each node gets one query at a time. */
  collect(): Promise<Reports> {
    this.#running ??= this.#collect().finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  async #collect(): Promise<Reports> {
    const { cluster } = this.#server;
    const connected = cluster.nodes().filter(({ isSelf, isConnected }) => isSelf || isConnected);
    const results = await Promise.all(connected.map(async (node) => [node.name, await this.#ask(node)] as const));
    return {
      answers: new Map(results.flatMap(([name, facts]) => (facts === null ? [] : [[name, facts]]))),
      silent: results.flatMap(([name, facts]) => (facts === null ? [name] : [])),
      unheardMs: new Map(cluster.nodes().map(({ id, name }) => [name, cluster.discovery.silenceMs(id)])),
    };
  }

  async #ask({ id, isSelf }: NodeDescription): Promise<ReportedNode | null> {
    const { cluster, platform } = this.#server;
    const sentMs = platform.clock.wallMs();
    const fields = isSelf ? ownReport(this.#server) : await cluster.reports.ask(id, REPORT_TIMEOUT_MS);
    if (fields === null) return null;
    const clockMs = Number(fields.get('server_time_usec')) / 1000;
    const settings = [...fields].filter(([name]) => name.startsWith(SETTING));
    // All nodes know the state of the balancer.
    const plan = isSelf ? cluster.rebalancing.balancePlan() : null;
    return {
      fields,
      settings: new Map(settings.map(([name, value]) => [name.slice(SETTING.length), value])),
      clockAheadMs: { min: clockMs - platform.clock.wallMs(), max: clockMs - sentMs },
      needsNoPassword: fields.get('needs_no_password') === '1',
      balancer: plan?.state ?? '',
      postponedSplits: plan?.postponed ?? [],
      disk: diskOf(fields),
      adminPort: Number(fields.get('admin_port')),
      hasAdminTls: fields.get('admin_tls') === '1',
      backupReadWallMs: Number(fields.get('backup_read_ms')),
    };
  }
}
