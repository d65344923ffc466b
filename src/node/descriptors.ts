/** Divides the files and sockets that this process may open between its clients and its data store. */
import { existsSync, readFileSync } from 'node:fs';

const LINUX_LIMITS = '/proc/self/limits';

/**
 * Descriptors that a node needs for other purposes: the log, links to its peers, snapshots, the admin service, and
 * clients that are being refused. The data store uses up to a fifth of the total in addition.
 */
const OWN_DESCRIPTORS = 192;
const STORE_SHARE = 0.2;
/** A table that is not open slows one read down, but removing files that are not held stalls the whole store. */
const STORE_USES = { openTables: 1 / 4, heldFiles: 3 / 4 };

let knownLimit: number | undefined;

/** The limit of the operating system; Infinity if there is none or it is unknown. */
export function readDescriptorsMax(): number {
  return (knownLimit ??= readLimit());
}

function readLimit(): number {
  // The report has the limit on every system, but writing it delays the start.
  const found = existsSync(LINUX_LIMITS)
    ? /^Max open files +(\d+)/m.exec(readFileSync(LINUX_LIMITS, 'latin1'))
    : /"open_files":\{"soft":(\d+)/.exec(JSON.stringify(process.report.getReport()));
  return found === null ? Number.POSITIVE_INFINITY : Number(found[1]);
}

export function storeFilesMax(use: keyof typeof STORE_USES): number {
  return Math.floor(readDescriptorsMax() * STORE_SHARE * STORE_USES[use]);
}

/** Maximum number of clients, so that the node itself never runs out of descriptors, which would end it. */
export function clientsWithin(descriptorsMax: number): number {
  return Math.max(1, Math.floor(descriptorsMax * (1 - STORE_SHARE)) - OWN_DESCRIPTORS);
}
