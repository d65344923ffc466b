/** The processes that run on this machine. One that has ended does not count, even if nobody has reaped it. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

export interface ProcessEntry {
  readonly id: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** Differs from that of a later process with the same id. */
  readonly identity: string;
}

/** Null if the system refuses the call. Processes and descriptors can vanish at any time, or be hidden from a user. */
export function unlessRefused<T>(call: () => T): T | null {
  try {
    return call();
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) return null;
    throw error;
  }
}

export function listProcesses(): ProcessEntry[] {
  return process.platform === 'linux' ? listFromProc() : listFromPs();
}

/** Many container images have no `ps`. */
function listFromProc(): ProcessEntry[] {
  return (unlessRefused(() => readdirSync('/proc')) ?? []).flatMap((id) => {
    const stat = /^\d+$/.test(id) ? unlessRefused(() => readFileSync(`/proc/${id}/stat`, 'latin1')) : null;
    if (stat === null) return [];
    // The name of the program comes before these fields, and may contain any character.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const { 0: state, 1: parent, 2: group, 3: session, 17: threadCount, 19: start } = fields;
    if (state === 'Z' && Number(threadCount) <= 1) return [];
    // Kernel threads have no group, nor has a process that is being reaped.
    if (!(Number(group) > 0)) return [];
    const identity = [id, start].join();
    return { id: Number(id), parent: Number(parent), group: Number(group), session: Number(session), identity };
  });
}

/** On macOS, `ps` does not show sessions, so each process group counts as one. */
function listFromPs(): ProcessEntry[] {
  const { stdout, error } = spawnSync('/bin/ps', ['-A', '-o', 'pid,ppid,pgid,stat,lstart'], { encoding: 'latin1' });
  const rows = error === undefined ? stdout.matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z ]\S* +(.*)$/gm) : [];
  return [...rows].map(([, id, parent, group, start]) => ({
    id: Number(id),
    parent: Number(parent),
    group: Number(group),
    session: Number(group),
    identity: [id, start].join(),
  }));
}
