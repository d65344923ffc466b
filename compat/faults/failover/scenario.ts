/**
 * All cases work at once on one cluster. First the leader is transferred ten times and each node is restarted, through
 * which every counter must stay exact. Then each node in turn is killed, and then each in turn is frozen. So every
 * client loses its own node, whichever it has chosen. The times until clients work again are reported. They fail the
 * check only beyond a limit that no busy machine explains. run.ts starts this program.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

import { writeColumn } from '../../comparisons/clients/table.ts';
import type { KahunaNode } from '../../harness/kahuna.ts';
import { keepEvidence, temporaryFolder } from '../../harness/process.ts';
import { seconds, table } from '../../harness/report.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import { Application, type Fault } from './application.ts';
import { survivesFreeze } from './cases.ts';
import { chosenCases, options } from './options.ts';
import { ask, createNetwork, createNodes, startProxy, untilWhole } from './site.ts';

const FAULTS: readonly Fault[] = ['killed', 'frozen'];

/** More programs would starve each other, and run into their own timeouts before they have connected. */
const STARTED_AT_ONCE = 5;
const TRANSFERS = 10;
const START_LIMIT_MS = 90_000;
const OUTAGE_LIMIT_MS = 40_000;
const RECOVERY_LIMIT_MS = 180_000;
const FINISH_LIMIT_MS = 60_000;

const folder = temporaryFolder('failover');
process.on('uncaughtExceptionMonitor', keepEvidence);
createNetwork(folder);
const nodes = createNodes(folder, options.partitions);
for (const node of nodes) node.start();
await ask(await untilWhole(nodes), 'SET', 'greeting', 'hello');
if (chosenCases.some(({ route }) => route === 'HAProxy')) startProxy(folder);

const applications: Application[] = [];
const failures = new Map<Application, string>();

/** An application for which `isMet` stays false has failed, and nothing waits for it again. */
async function untilEach(
  chosen: readonly Application[],
  what: string,
  limitMs: number,
  isMet: (application: Application) => boolean,
): Promise<void> {
  const endMs = performance.now() + limitMs;
  let waiting = chosen.filter((application) => !failures.has(application));
  while (waiting.length > 0) {
    await pause(100);
    waiting = waiting.filter((application) => {
      if (application.failure === null && isMet(application)) return false;
      const failure = application.failure ?? (performance.now() > endMs ? `not within ${seconds(limitMs)}` : null);
      if (failure !== null) failures.set(application, `${what}: ${failure}\n${application.logTail()}`);
      return failure === null;
    });
  }
}

function untilWorking(chosen: readonly Application[], what: string, limitMs: number, sinceMs: number): Promise<void> {
  return untilEach(chosen, what, limitMs, (application) => application.outageMs(sinceMs) !== null);
}

async function inflict(fault: Fault, victim: KahunaNode): Promise<void> {
  const held = applications.filter((application) => application.case.fetchLoss === 'avoided');
  for (const application of held) application.hold();
  await untilEach(held, 'all workers inside a job', OUTAGE_LIMIT_MS, ({ isHeld }) => isHeld);
  const faultMs = Date.now();
  await (fault === 'killed' ? victim.kill() : victim.process.freeze());
  for (const application of held) application.release();

  const expected = applications.filter((application) => fault === 'killed' || survivesFreeze(application.case));
  await untilWorking(expected, `work while ${victim.name} is ${fault}`, OUTAGE_LIMIT_MS, faultMs);
  for (const application of expected) application.outagesMs[fault].push(application.outageMs(faultMs) ?? Infinity);
  console.log(`${victim.name} was ${fault} for ${seconds(Date.now() - faultMs)}`);

  if (fault === 'killed') victim.start();
  else victim.process.thaw();
  const returnMs = Date.now();
  await untilWhole(nodes);
  await untilWorking(applications, `work after ${victim.name} has returned`, OUTAGE_LIMIT_MS, returnMs);
}

/** The master goes first whenever it can, because the Sentinel clients are connected to it. */
async function forEachNode(act: (victim: KahunaNode) => Promise<void>): Promise<void> {
  const spared = new Set(nodes);
  while (spared.size > 0) {
    const master = await untilWhole(nodes);
    const [victim] = spared.has(master) ? [master] : spared;
    spared.delete(victim);
    await act(victim);
  }
}

async function restart(node: KahunaNode): Promise<void> {
  const { code } = await node.terminate();
  if (code !== 0) throw new Error(`${node.name} did not shut down in order`);
  node.start();
  await untilWhole(nodes);
  await untilWorking(applications, `work after ${node.name} has restarted`, OUTAGE_LIMIT_MS, Date.now());
}

/** The applications may starve a node, which then gets no leadership until it has recovered. Nothing else is excused. */
async function transfer(master: KahunaNode, { name }: KahunaNode): Promise<void> {
  const request = (): Promise<unknown> => ask(master, 'KAHUNA.CLUSTER', 'TRANSFER', '1', name);
  const log = (): string => readFileSync(join(folder, `${name}.log`), 'utf8');
  const recoveredAt = Math.max(0, log().lastIndexOf('this node has recovered'));
  try {
    await request();
  } catch (error) {
    if (!String(error).includes('TRYAGAIN') || !log().includes('this node is sick', recoveredAt)) throw error;
    console.log(`${name} is sick, so the transfer waits`);
    await waitFor({ what: `the transfer to ${name}`, timeoutMs: RECOVERY_LIMIT_MS, everyMs: 1_000 }, request);
  }
}

/** Returns the increments of each application in that time. */
async function makePlannedChanges(): Promise<ReadonlyMap<Application, number>> {
  const before = applications.map(({ counter }) => counter);
  const master = await untilWhole(nodes);
  for (let i = 1; i <= TRANSFERS; i++) {
    await transfer(master, nodes[(nodes.indexOf(master) + i) % nodes.length]);
    await untilWorking(applications, `work after transfer ${i}`, OUTAGE_LIMIT_MS, Date.now());
    if ((await untilWhole(nodes)) !== master) throw new Error(`transfer ${i} has changed the master`);
  }
  await forEachNode(restart);
  const after = applications.map(({ counter }) => counter);
  // A program with several writers may not have printed all lower results yet.
  await untilWorking(applications, 'work after the planned changes', OUTAGE_LIMIT_MS, Date.now());
  for (const [i, application] of applications.entries()) {
    const extra = application.extraIncrements(before[i], after[i]);
    if (extra !== 0) failures.set(application, `planned changes: the counter is too high by ${extra}`);
  }
  console.log(`${TRANSFERS} transfers and a rolling restart are done`);
  return new Map(applications.map((application, i) => [application, after[i] - before[i]]));
}

for (let at = 0; at < chosenCases.length; at += STARTED_AT_ONCE) {
  applications.push(...chosenCases.slice(at, at + STARTED_AT_ONCE).map((chosen) => new Application(chosen, folder)));
  await untilWorking(applications, 'start', START_LIMIT_MS, 0);
}
// Workers start later than their producers, and that backlog must not count as an outage.
await untilWorking(applications, 'catch up', START_LIMIT_MS, Date.now());
const increments = await makePlannedChanges();
for (let round = 0; round < options.rounds; round++)
  for (const fault of FAULTS) await forEachNode((victim) => inflict(fault, victim));

for (const application of applications) application.finish();
await untilEach(applications, 'finish every job', FINISH_LIMIT_MS, (application) => {
  const isLossTolerated = application.case.fetchLoss === 'tolerated';
  return application.hasFinished && (isLossTolerated || application.jobCounts().unfinished === 0);
});

const tenths = (ms: number): string => (ms / 1000).toFixed(1);
const rows = applications.map((application) => {
  const { added, unfinished, repeated } = application.jobCounts();
  const times = FAULTS.map((fault) => application.outagesMs[fault].map(tenths).join(' '));
  return [
    application.case.name,
    ...times,
    application.case.workload === 'count' ? String(increments.get(application)) : '',
    added === 0 ? '' : `${added} added, ${unfinished} unfinished, ${repeated} repeated`,
  ];
});
const head = ['case', ...FAULTS, 'increments during planned changes', 'jobs'];
console.log(`\nSeconds until the client works again, for each fault:\n${table(head, rows)}\n`);
for (const application of applications) {
  const failure = failures.get(application);
  console.log(
    failure === undefined ? `PASSED  ${application.case.name}` : `FAILED  ${application.case.name}: ${failure}`,
  );
}

if (options.table) {
  const shown = applications.filter((application) => application.case.name.endsWith('-sentinel'));
  const cellOf = (application: Application): string => {
    const longest = FAULTS.map((fault) => `${tenths(Math.max(...application.outagesMs[fault]))} s`);
    return failures.has(application) ? 'no' : `yes (${longest.join(', ')})`;
  };
  writeColumn(new Map(shown.map((application) => [application.case.client.title, cellOf(application)])));
}
if (failures.size > 0) keepEvidence();
process.exit(failures.size === 0 ? 0 : 1);
