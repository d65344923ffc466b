/** The audit log as a file of JSON lines. It is opened for each line, so that logrotate may rename it at any time. */
import { appendFileSync, closeSync, constants, openSync } from 'node:fs';
import { KahunaError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { SettingValues } from '../../config/settings.ts';
import type { AuditOutput } from '../../server/audit/audit-log.ts';

/** Not blocking, because a pipe that nobody reads would stop the node. */
const FLAGS = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK;

/** Null without `audit-log`. Throws KahunaError 'AUDIT' if the file cannot be opened. */
export function openAuditFile(
  { 'audit-log': path, 'node-id': node }: Pick<SettingValues, 'audit-log' | 'node-id'>,
  log: Logger,
): AuditOutput | null {
  if (path === '') return null;
  try {
    append(path, '');
  } catch (error) {
    throw new KahunaError('AUDIT', `audit-log: cannot write ${path}: ${String(error)}`, error);
  }
  let mayBeTorn = false;
  return (record) => {
    const line = JSON.stringify({ time: new Date().toISOString(), node, ...record });
    try {
      append(path, `${mayBeTorn ? '\n' : ''}${line}\n`);
      mayBeTorn = false;
    } catch (error) {
      // The command runs anyway: a full disk must not keep operators from repairing it.
      mayBeTorn = true;
      log.error('the audit log cannot be written', { reason: String(error), record });
    }
  };
}

/** Creates the file again after it was renamed, so that a problem shows before a record is lost. */
export function reopenAuditFile({ 'audit-log': path }: Pick<SettingValues, 'audit-log'>, log: Logger): void {
  if (path === '') return;
  try {
    append(path, '');
  } catch (error) {
    log.error('the audit log cannot be written', { reason: String(error) });
  }
}

function append(path: string, text: string): void {
  const descriptor = openSync(path, FLAGS, 0o600);
  try {
    appendFileSync(descriptor, text);
  } finally {
    closeSync(descriptor);
  }
}
