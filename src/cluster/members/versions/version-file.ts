/** The file `version` in a data directory: the cluster's version as this node knew it last, in decimal digits. */
import type { Disk, Platform } from '../../../base/platform.ts';

const VERSION_FILE = 'version';

export function storeVersion(
  disk: Pick<Disk, 'writeFileAtomically'>,
  dataDirectory: string,
  version: number,
): Promise<void> {
  return disk.writeFileAtomically(`${dataDirectory}/${VERSION_FILE}`, Buffer.from(`${version}\n`, 'latin1'));
}

/** Null in a new directory, and in one that only releases up to 0.2.0 have used. */
export async function loadVersion(
  { disk, process }: Pick<Platform, 'disk' | 'process'>,
  dataDirectory: string,
): Promise<number | null> {
  if (!(await disk.list(dataDirectory)).includes(VERSION_FILE)) return null;
  const path = `${dataDirectory}/${VERSION_FILE}`;
  const text = (await disk.readFile(path)).toString('latin1');
  if (/^\d{1,5}\n$/.test(text)) return Number(text);
  return process.fatal('dataDamaged', `${path} holds no version; rebuild this replica from its peers`);
}
