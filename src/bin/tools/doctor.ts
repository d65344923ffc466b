/** `doctor`: collects facts from all nodes, and prints what the checks make of them. It changes nothing. */
import type { Command } from 'commander';
import { fieldsOf, itemsOf } from '../../resp/reply.ts';
import { diagnose, type Finding } from '../../server/health/checks.ts';
import { diskOf, type NodeFacts } from '../../server/health/node-facts.ts';
import { splitFromReply } from '../../server/health/postponed-splits.ts';
import { latin1, utf8 } from '../cli-connection.ts';
import { rawText } from '../cli-docs.ts';
import type { ToolContext } from './context.ts';
import { addSurveyTool, type Caller, readInfo, type SurveyFlags, survey } from './survey.ts';
import { cell, mapOf, rowOf, rowsOf } from './tables.ts';

export function addDoctorCommand(program: Command, context: ToolContext): void {
  addSurveyTool(program, 'doctor', 'check nodes, replicas, versions, clocks, settings and disks, and say what to do')
    .option('--strict', 'fail for warnings too')
    .action(async (flags: SurveyFlags & { strict?: true }) => {
      const findings = diagnose({ ...(await survey(context, flags, examine)), isLocal: flags.local === true });
      const rows = findings.map((finding) => mapOf(rowOf({ ...finding, text: latin1(finding.text) })));
      context.show(rows, () => reportOf(findings));
      const { length } = findings.filter(({ level }) => level === 'fault' || (flags.strict && level === 'warning'));
      if (length > 0) throw new Error(`${length} ${length === 1 ? 'finding needs' : 'findings need'} attention`);
    });
}

/** Checks that were skipped for the same reason share one entry. */
export function reportOf(findings: readonly Finding[]): string {
  const entries = findings.map((finding) => {
    const same = findings.filter(({ level, text }) => level === 'skipped' && text === finding.text);
    if (same.length < 2) return asLines(finding);
    const text = `${finding.text} (${same.map(({ check }) => check).join(', ')})`;
    return finding === same.at(-1) ? asLines({ ...finding, check: `${same.length} checks`, text }) : '';
  });
  return entries.join('');
}

function asLines({ level, check, text, advice }: Finding): string {
  const head = `${level.padEnd(9)}${check.padEnd(12)}`;
  const first = text === '' ? `${head.trimEnd()}\n` : `${head}${cell(latin1(text))}\n`;
  return level === 'ok' ? first : `${first}${' '.repeat(head.length)}→ ${advice}\n`;
}

async function examine(node: Caller): Promise<NodeFacts> {
  const fields = await readInfo(node, 'server', 'clients', 'memory', 'persistence', 'kahuna');
  const settings = new Map(
    [...fieldsOf(await node.call('CONFIG', 'GET', '*'))].map(([name, value]) => [name, utf8(rawText(value))]),
  );
  const sentMs = Date.now();
  const [seconds, microseconds] = itemsOf(await node.call('TIME'));
  const clockMs = Number(seconds) * 1000 + Number(microseconds) / 1000;
  const clockAheadMs = { min: clockMs - Date.now(), max: clockMs - sentMs };
  const defaultUser = itemsOf(fieldsOf(await node.call('ACL', 'GETUSER', 'default')).get('flags')).map(rawText);
  const plan = fieldsOf(await node.call('KAHUNA.CLUSTER', 'BALANCE', 'PLAN'));
  return {
    fields,
    settings,
    clockAheadMs,
    needsNoPassword: defaultUser.includes('on') && defaultUser.includes('nopass'),
    balancer: cell(plan.get('state')),
    postponedSplits: rowsOf(plan.get('postponed-splits') ?? []).map(splitFromReply),
    disk: diskOf(fields),
  };
}
