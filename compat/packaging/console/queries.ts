/**
 * Lets promtool evaluate the alerts and the dashboard's queries. The series are those that a node has exported. A case may
 * change their values, but cannot invent a name or a label.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportedMetrics } from '../../../test/server/watched-cluster.ts';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { removeFolder, temporaryFolder } from '../../harness/process.ts';

const RULES = join(PROJECT_FOLDER, 'deploy/prometheus-rules.yml');
const DASHBOARD = join(PROJECT_FOLDER, 'deploy/grafana-dashboard.json');
/** Longer than the `for` of any alert. */
const MINUTES = 65;
const RISING = '0+100';

interface Case {
  /** Default: healthy. */
  readonly state?: 'degraded' | 'alone';
  /** The series that match get these values: the first one, plus a step each minute. */
  readonly change?: readonly [series: RegExp, values: string];
  readonly firing: readonly string[];
}

const DEGRADED = ['PeerUnreachable', 'ReplicasMissing'];
const ALONE = [...DEGRADED, 'NodeNotReady', 'SlotsUnserved'];
const CASES: readonly Case[] = [
  { firing: [] },
  { change: [/command="set"|prefix="ERR"|_index/, RISING], firing: [] },
  { change: [/command="blpop",le="[1-9+]/, RISING], firing: [] },
  { change: [/command="set",le="[1-9+]/, RISING], firing: ['SlowCommands'] },
  { state: 'degraded', firing: DEGRADED },
  { state: 'alone', firing: ALONE },
  { state: 'alone', change: [/CLUSTERDOWN|commands_total/, RISING], firing: [...ALONE, 'RequestsFail'] },
  { change: [/^up$/, '0+0'], firing: ['NodeDown', 'ClusterDown'] },
  { change: [/partition_moving/, '1+0'], firing: ['ReshapingStuck'] },
  { change: [/partition_splitting/, '1+0'], firing: ['ReshapingStuck'] },
  { change: [/disk_low/, '1+0'], firing: ['DiskFull'] },
  { change: [/node_sick.*stalled-disk/, '1+0'], firing: ['DiskStalled'] },
  { change: [/node_sick.*slow-disk/, '1+0'], firing: ['NodeSick'] },
  { change: [/disk_total/, '1000+0'], firing: ['DiskFillingUp'] },
  { change: [/quarantined/, '1+0'], firing: ['ReplicaDamaged'] },
  { change: [/clock_difference/, '-3+0'], firing: ['ClockDrift'] },
  { change: [/commit_index/, RISING], firing: ['ReplicaBehind'] },
  { change: [/replica_term/, RISING], firing: ['FrequentElections'] },
  { change: [/scrub_undecided/, RISING], firing: ['ReplicasDisagree'] },
  { change: [/scrub_condemned/, RISING], firing: ['ReplicaRebuilt'] },
  { change: [/timestamps_refused/, RISING], firing: ['ClocksApart'] },
  { change: [/lock_expirations_total\{kind="lock"/, RISING], firing: ['LeasesExpire'] },
  { change: [/lock_expirations_total\{kind="key"/, RISING], firing: [] },
  { change: [/lock_expirations_total\{kind="key"|lock_keys_configured/, RISING], firing: ['LeasesExpire'] },
  { change: [/backup_failures/, RISING], firing: ['BackupFailed'] },
  { change: [/connections_refused/, RISING], firing: ['ConnectionsRefused'] },
  { change: [/authentication_failures/, RISING], firing: ['LoginsFail'] },
];

export async function checkQueries(promtool: string): Promise<string> {
  const run = (args: readonly string[], input = ''): void => {
    const { status, stdout, stderr } = spawnSync(promtool, args, { input, encoding: 'utf8', timeout: 180_000 });
    assert.equal(status, 0, `promtool ${args.join(' ')}\n${stdout}${stderr}`);
  };
  const exported = await exportedMetrics();
  run(['check', 'metrics'], exported.healthy);
  run(['check', 'rules', RULES]);
  const alerts = new Set(readFileSync(RULES, 'utf8').match(/(?<=alert: Kahuna)\w+/g));
  assert.deepEqual(new Set(CASES.flatMap(({ firing }) => firing)), alerts, 'each alert fires in some case');

  const tests = CASES.map(({ state, change, firing }) => ({
    interval: '1m',
    input_series: seriesOf(exported[state ?? 'healthy'], change),
    promql_expr_test: [
      expectation(
        'group by (alertname) (ALERTS{alertstate="firing"})',
        firing.map((name) => `{alertname="Kahuna${name}"}`),
      ),
    ],
  }));
  const queries = dashboardQueries();
  tests.push({
    interval: '1m',
    input_series: seriesOf(exported.healthy, [/_total|_bucket/, RISING]),
    // The comparison drops NaN, which a panel would not draw.
    promql_expr_test: queries.map((query) => expectation(`group((${query}) >= 0)`, ['{}'])),
  });
  const folder = temporaryFolder('promtool');
  const file = join(folder, 'tests.json');
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: '5m', tests }));
  run(['test', 'rules', file]);
  removeFolder(folder);
  return `${alerts.size} alerts in ${CASES.length} cases, ${queries.length} queries of the dashboard`;
}

function expectation(expr: string, results: readonly string[]): object {
  return { expr, eval_time: `${MINUTES}m`, exp_samples: results.map((labels) => ({ labels, value: 1 })) };
}

/** With what Prometheus adds when it scrapes: `up`, and the labels of the target. */
function seriesOf(text: string, change: Case['change']): readonly object[] {
  const samples = [...`${text}up 1\n`.matchAll(/^((\w+)(?:\{(.*)\})?) (\S+)$/gm)];
  if (change !== undefined)
    assert.ok(
      samples.some(([, series]) => change[0].test(series)),
      `no series is ${change[0]}`,
    );
  return samples.map(([, series, name, labels = '', value]) => ({
    series: `${name}{job="kahuna",instance="n1",${labels}}`,
    values: `${change?.[0].test(series) ? change[1] : `${value}+0`}x${MINUTES}`,
  }));
}

function dashboardQueries(): readonly string[] {
  const variables: Record<string, string> = { $job: 'kahuna', $instance: '.*', $__rate_interval: '5m' };
  const panels: { targets?: { expr: string }[] }[] = JSON.parse(readFileSync(DASHBOARD, 'utf8')).panels;
  return panels.flatMap(({ targets = [] }) =>
    targets.map(({ expr }) => expr.replace(/\$\w+/g, (name) => variables[name])),
  );
}
