/** Does what a server's KAHUNA.BACKUP asks for, with the same functions as kahuna-cli. */
import { unreachable } from '../base/assert.ts';
import type { BackupTask, ClusterAnswer } from '../server/backups/runner.ts';
import { listArchives } from './archives.ts';
import { deleteBackup, listBackups } from './catalog.ts';
import { createBackup } from './create.ts';
import { factsOf, listingOf, verifyPlace } from './facts.ts';
import type { Place } from './place.ts';
import type { Source } from './source.ts';

export async function runTask(task: BackupTask, place: Place, source: Source): Promise<unknown> {
  switch (task.action) {
    case 'create':
      return factsOf(await createBackup(source, place, task));
    case 'list':
      return listingOf(await listBackups(place), await listArchives(place));
    case 'verify':
      return (await verifyPlace(place, task.id)).facts;
    case 'delete':
      await deleteBackup(place, task.id);
      return { id: task.id };
    default:
      return unreachable(task);
  }
}

/** The answer as `Source.call` returns it. */
export function withBuffers(answer: ClusterAnswer): unknown {
  if (typeof answer === 'number') return answer;
  if (answer instanceof Uint8Array) return Buffer.from(answer.buffer, answer.byteOffset, answer.byteLength);
  return answer.map(withBuffers);
}
