/** Does what a server's KAHUNA.BACKUP asks for, with the same functions as kahuna-cli. */
import { unreachable } from '../base/assert.ts';
import type { BackupTask, ClusterAnswer } from '../server/backups/runner.ts';
import { listArchives } from './archives.ts';
import { deleteBackup, listBackups } from './catalog.ts';
import { createBackup } from './create.ts';
import { factsOf, listingOf, verifyTarget } from './reports.ts';
import type { BackupTarget } from './target.ts';
import type { Source } from './source.ts';

export async function runTask(task: BackupTask, target: BackupTarget, source: Source): Promise<unknown> {
  switch (task.action) {
    case 'create':
      return factsOf(await createBackup(source, target, task));
    case 'list':
      return listingOf(await listBackups(target), await listArchives(target));
    case 'verify':
      return (await verifyTarget(target, task.id)).facts;
    case 'delete':
      await deleteBackup(target, task.id);
      return { id: task.id };
    default:
      return unreachable(task);
  }
}

/** The reply as `Source.call` returns it. */
export function withBuffers(answer: ClusterAnswer): unknown {
  if (typeof answer === 'number') return answer;
  if (answer instanceof Uint8Array) return Buffer.from(answer.buffer, answer.byteOffset, answer.byteLength);
  return answer.map(withBuffers);
}
