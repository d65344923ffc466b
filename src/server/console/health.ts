/** The summary at the top of each view: the checks of `kahuna-cli doctor`. None of its sources needs a majority. */
import { withPort } from '../../base/host-port.ts';
import { fieldsOf, itemsOf, textOf } from '../../resp/reply.ts';
import { diagnose, type Finding, isAvailable, type Row } from '../health/checks.ts';
import { REPORT_TIMEOUT_MS, type Reports } from '../health/node-reports.ts';
import { errorIn, shown } from './cells.ts';
import type { ConsoleView, Health, ViewSources } from './view.ts';

/** These checks reveal settings. */
const SETTING_CHECKS = ['settings', 'security'];
const NO_REPORTS: Reports = { answers: new Map(), silent: [], unheardMs: new Map() };

/** Without the right to run INFO, there are none. */
export function reportsFor({ client, reports }: ViewSources): Promise<Reports> {
  return client.refusalOf(['INFO']) === null ? reports.collect() : Promise.resolve(NO_REPORTS);
}

export async function health(sources: ViewSources): Promise<ConsoleView> {
  const { client } = sources;
  // First, because it may take seconds, in which a node may be lost.
  const reports = await reportsFor(sources);
  const replies = await Promise.all([
    client.call(['KAHUNA.CLUSTER', 'NODES']),
    client.call(['KAHUNA.CLUSTER', 'PARTITIONS']),
  ]);
  const error = errorIn(replies);
  if (error !== null) {
    const findings = [skipped('nodes', error, 'See "The console" in docs/operations/monitoring.md.')];
    const headline = 'The health of the cluster is unknown';
    return { tables: [], health: { node: '', level: 'skipped', headline, findings, others: [] } };
  }
  const [nodes = [], partitions = []] = replies.map((reply) => itemsOf(reply).map(fieldsOf));
  const failures = new Map(reports.silent.map((name) => [name, `no answer within ${REPORT_TIMEOUT_MS} ms`]));
  const mayReadSettings = client.refusalOf(['CONFIG', 'GET', '*']) === null;
  const answers = new Map(
    [...reports.answers].map(([name, facts]) => [
      name,
      { ...facts, postponedSplits: client.visibleSplits(facts.postponedSplits) },
    ]),
  );
  const topology = { nodes, partitions, silent: reports.silent };
  const findings = diagnose({ ...topology, answers, failures }).map((finding) =>
    mayReadSettings || !SETTING_CHECKS.includes(finding.check)
      ? finding
      : skipped(finding.check, 'this user may not read settings', 'Grant +config|get, or run kahuna-cli doctor.'),
  );
  if (reports === NO_REPORTS) findings.push(skipped('nodes', 'this user may not examine nodes', 'Grant +info.'));
  const distinct = [...new Map(findings.map((finding) => [`${finding.check} ${finding.text}`, finding])).values()];
  const down = nodes
    .filter((one) => one.get('connected') !== 1 || failures.has(textOf(one.get('name'))))
    .map((one) => shown(one.get('name')));
  const graded = isAvailable(topology) ? distinct.map(withLossTolerated) : distinct;
  const node = shown(nodes.find((one) => one.get('self') === 1)?.get('name'));
  return {
    tables: [],
    health: { node, ...verdictOf(graded, down), findings: graded, others: consolesOf(nodes, reports) },
  };
}

function skipped(check: string, text: string, advice: string): Finding {
  return { check, level: 'skipped', text, advice };
}

/** `doctor` fails for any lost node. The console sets a loss that the cluster tolerates apart from an outage. */
function withLossTolerated(finding: Finding): Finding {
  return finding.check === 'nodes' && finding.level === 'fault' ? { ...finding, level: 'warning' } : finding;
}

/** `down` names the nodes that this one cannot reach. */
function verdictOf(findings: readonly Finding[], down: readonly string[]): Pick<Health, 'level' | 'headline'> {
  const faults = findings.filter(({ level }) => level === 'fault').map(({ check }) => check);
  const fault = (headline: string) => ({ level: 'fault', headline }) as const;
  // The other nodes may still have a majority among themselves, so the text speaks only for this one.
  if (faults.includes('majority')) return fault('The majority is lost: this node cannot serve some or all keys');
  if (faults.includes('partitions')) return fault('Some keys are unavailable, because a partition has no leader');
  if (down.length > 0) {
    const loss = down.length === 1 ? `Node ${down.join()} is down` : `${down.length} nodes are down`;
    return faults.length > 0
      ? fault(`${loss}, and the cluster has another fault`)
      : { level: 'warning', headline: `${loss}, but every partition has a leader` };
  }
  if (faults.length > 0) return fault('Every partition has a leader, but the cluster needs attention');
  if (findings.some(({ level }) => level === 'warning'))
    return { level: 'warning', headline: 'The cluster works, with warnings' };
  return findings.some(({ check, level }) => check === 'nodes' && level === 'skipped')
    ? { level: 'skipped', headline: 'Every partition has a leader, but not every node was examined' }
    : { level: 'ok', headline: 'The cluster is healthy' };
}

function consolesOf(nodes: readonly Row[], { answers }: Reports): Health['others'] {
  return nodes.flatMap((node) => {
    const report = answers.get(textOf(node.get('name')));
    const host = /^\[?([\w.:-]+?)\]?:\d+$/.exec(textOf(node.get('client')))?.[1];
    if (node.get('self') === 1 || report === undefined || report.adminPort === 0 || host === undefined) return [];
    const authority = withPort(host, report.adminPort);
    return [{ name: shown(node.get('name')), url: `${report.hasAdminTls ? 'https' : 'http'}://${authority}/` }];
  });
}
