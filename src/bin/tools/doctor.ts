/** `doctor`: collects facts from all nodes, and prints what the checks make of them. It changes nothing. */
import { readdir, readlink, realpath, statfs } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { isAbsolute } from 'node:path';
import type { Command } from 'commander';
import { rethrowIfBug } from '../../base/assert.ts';
import { latin1, utf8 } from '../cli-connection.ts';
import { fieldsOf, itemsOf, rawText } from '../cli-docs.ts';
import type { ToolContext } from './context.ts';
import { diagnose, type Finding, type NodeFacts } from './doctor-checks.ts';
import { addSurveyTool, type Caller, readInfo, type SurveyFlags, survey } from './survey.ts';
import { cell, mapOf, rowOf } from './tables.ts';

export function addDoctorCommand(program: Command, context: ToolContext): void {
  addSurveyTool(program, 'doctor', 'check nodes, replicas, versions, clocks, settings and disks, and say what to do')
    .option('--strict', 'fail for warnings too')
    .action(async (flags: SurveyFlags & { strict?: true }) => {
      const findings = diagnose(await survey(context, flags, examine));
      const rows = findings.map((finding) => mapOf(rowOf({ ...finding, text: latin1(finding.text) })));
      context.show(rows, () => findings.map(asLines).join(''));
      const { length } = findings.filter(({ level }) => level === 'fault' || (flags.strict && level === 'warning'));
      if (length > 0) throw new Error(`${length} ${length === 1 ? 'finding needs' : 'findings need'} attention`);
    });
}

function asLines({ level, check, text, advice }: Finding): string {
  const head = `${level.padEnd(9)}${check.padEnd(12)}`;
  return level === 'ok'
    ? `${head.trimEnd()}\n`
    : `${head}${cell(latin1(text))}\n${' '.repeat(head.length)}→ ${advice}\n`;
}

async function examine(node: Caller, host: string): Promise<NodeFacts> {
  const fields = await readInfo(node, 'server', 'clients', 'memory', 'kahuna');
  const settings = new Map(
    [...fieldsOf(await node.call('CONFIG', 'GET', '*'))].map(([name, value]) => [name, utf8(rawText(value))]),
  );
  const sentMs = Date.now();
  const [seconds, microseconds] = itemsOf(await node.call('TIME'));
  const clockMs = Number(seconds) * 1000 + Number(microseconds) / 1000;
  const clockAheadMs = { min: clockMs - Date.now(), max: clockMs - sentMs };
  const defaultUser = itemsOf(fieldsOf(await node.call('ACL', 'GETUSER', 'default')).get('flags')).map(rawText);
  return {
    fields,
    settings,
    clockAheadMs,
    needsNoPassword: defaultUser.includes('on') && defaultUser.includes('nopass'),
    balancer: cell(fieldsOf(await node.call('KAHUNA.CLUSTER', 'BALANCE', 'PLAN')).get('state')),
    disk: isThisMachine(host) ? await readDisk(Number(fields.get('process_id')), settings.get('dir') ?? '') : null,
  };
}

function isThisMachine(host: string): boolean {
  return (
    host === 'localhost' ||
    Object.values(networkInterfaces())
      .flat()
      .some((one) => one?.address === host)
  );
}

/**
 * Null unless that process has a file of the directory open: a local port may be a tunnel or a container, whose paths
 * mean nothing here. Needs Linux, and the rights of the server's user.
 */
async function readDisk(pid: number, dir: string): Promise<NodeFacts['disk']> {
  try {
    const path = await realpath(isAbsolute(dir) ? dir : `/proc/${pid}/cwd/${dir}`);
    const open = await Promise.allSettled(
      (await readdir(`/proc/${pid}/fd`)).map((fd) => readlink(`/proc/${pid}/fd/${fd}`)),
    );
    if (!open.some((file) => file.status === 'fulfilled' && file.value.startsWith(`${path}/`))) return null;
    const { bavail, blocks, bsize } = await statfs(path);
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch (error) {
    rethrowIfBug(error);
    // The check of disks reports the node as skipped.
    return null;
  }
}
