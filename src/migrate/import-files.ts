/**
 * Imports files. They are read first to check them, so that a damaged one changes nothing, and then to load them. A
 * snapshot without logged commands is read a third time, to compare Kahuna with it.
 */
import { messageOf } from '../base/errors.ts';
import { isMalformed } from '../values/rdb/malformed.ts';
import type { LoggedCommand } from './change-reader.ts';
import { Comparison } from './verify/comparison.ts';
import { type Connection, sumOf } from './connection.ts';
import { resumeExpiries, Suspension } from './expiries.ts';
import { checkTarget, incomplete, type ImportJob, Loader } from './loader.ts';
import { SlotCoverage } from './slot-coverage.ts';
import { flushedSlotsOf } from './slot-flushes.ts';
import type { SnapshotRecord } from './snapshot-reader.ts';
import {
  type FileItem,
  findManifestOf,
  findSourceFiles,
  openSourceFile,
  readSourceFile,
  type SourceFile,
  Truncated,
} from './source-files.ts';
import { translate } from './translate.ts';
import { UnsupportedData } from './unsupported.ts';
import { counted, printable } from './words.ts';

export interface FileOptions {
  readonly merge: boolean;
  readonly allowTruncated: boolean;
  readonly skipUnsupported: boolean;
}

/** The findings of the check so far. */
interface Findings {
  /** Without an unfinished last change. */
  readonly files: SourceFile[];
  readonly unsupported: UnsupportedData;
  readonly slots: SlotCoverage;
  /** What the user must know about data that the import does not have. */
  readonly warnings: string[];
  hasChanges: boolean;
  /** The database that is selected at this point of the files, and the highest so far. */
  database: number;
  lastDatabase: number;
}

/** Returns a human-readable summary. */
export async function importFiles(job: ImportJob, path: string, options: FileOptions): Promise<string> {
  const files: SourceFile[] = [];
  try {
    const unsupported = new UnsupportedData(job.progress, { isSkipped: options.skipUnsupported });
    const findings: Findings = {
      files,
      unsupported,
      slots: new SlotCoverage(),
      warnings: [],
      hasChanges: false,
      database: 0,
      lastDatabase: 0,
    };
    try {
      for (const each of await findSourceFiles(path)) files.push(await openSourceFile(each));
      if (files.every(({ size }) => size === 0)) throw new Error(`${path} is empty`);
      await checkFiles(job, findings, options);
      unsupported.mustBeAllowed();
      checkExtent(path, findings);
    } catch (error) {
      throw new Error(`${messageOf(error)}. Nothing was imported.`, { cause: error });
    }
    const expectsChanges = findings.hasChanges;
    if (expectsChanges && options.merge)
      throw new Error('--merge takes only RDB files: logged commands would change other keys.');
    await checkTarget(job.kahuna, { lastDatabase: findings.lastDatabase, merge: options.merge });
    unsupported.readAgain();
    const loader = new Loader(job, { expectsChanges, suspension: new Suspension(), unsupported });
    await load(job, files, loader).catch((error: unknown) => {
      throw incomplete(error, options);
    });
    const summary = expectsChanges
      ? `Imported ${counted(loader.keyCount, 'key')} and ${counted(loader.changeCount, 'change')}. ` +
        'The result was not compared: logged commands do not say what the keys hold in the end.'
      : await compare(job, files, { ...options, keyCount: loader.keyCount });
    const warnings = [...unsupported.warnings, ...findings.warnings];
    return [summary, ...warnings.map((warning) => `Warning: ${warning}`)].join('\n');
  } finally {
    await Promise.all(files.map(({ handle }) => handle.close()));
  }
}

async function checkFiles(job: ImportJob, findings: Findings, { allowTruncated }: FileOptions): Promise<void> {
  const { files } = findings;
  const advance = meter(job, 'Checking', files);
  for (const [at, file] of files.entries()) {
    findings.database = 0;
    try {
      for await (const { content, end } of readSourceFile(file)) {
        await checkItem(job.kahuna, content, findings);
        advance(at, end);
      }
    } catch (error) {
      if (isMalformed(error)) throw new Error(`${printable(file.path)}: ${messageOf(error)}`, { cause: error });
      if (!(error instanceof Truncated) || at < files.length - 1) throw error;
      if (!allowTruncated)
        throw new Error(`${error.message}; --allow-truncated imports what comes before`, { cause: error });
      findings.warnings.push(`${error.message}: leaving out ${counted(file.size - error.validSize, 'byte')}.`);
      files[at] = { ...file, size: error.validSize };
    }
  }
}

/** Files that are intact may still be only a part of the data. */
function checkExtent(path: string, { slots, lastDatabase, warnings }: Findings): void {
  if (lastDatabase === 0 && slots.isPartial) {
    warnings.push(
      'The keys lie in only a part of the hash slots, as those of one node of a Redis Cluster do. ' +
        'Import the RDB file of each primary with --merge, or the running cluster with --from.',
    );
  }
  const manifest = findManifestOf(path);
  if (manifest !== null) {
    warnings.push(`This is only one of the files that ${printable(manifest)} lists. Import that to get all the data.`);
  }
}

async function checkItem(kahuna: Connection, content: FileItem['content'], findings: Findings): Promise<void> {
  const select = (database: number): void => {
    findings.database = database;
    findings.lastDatabase = Math.max(findings.lastDatabase, database);
  };
  if (content.kind === 'database') select(content.database);
  else if (content.kind === 'key') findings.slots.add(content.name);
  else if (content.kind !== 'change') findings.unsupported.noteRecord(findings.database, content);
  else {
    for (const command of content.commands) {
      if (command.name === 'SELECT') select(Number(String(command.args[0])));
      else {
        findings.hasChanges = true;
        await checkCommand(kahuna, command, findings);
      }
    }
  }
}

async function checkCommand(kahuna: Connection, command: LoggedCommand, findings: Findings): Promise<void> {
  if (flushedSlotsOf(command) !== null) return;
  translate(command, new Suspension());
  await findings.unsupported.admits(kahuna, findings.database, command);
}

async function load(job: ImportJob, files: readonly SourceFile[], loader: Loader): Promise<void> {
  const advance = meter(job, 'Importing', files);
  for (const [at, file] of files.entries()) {
    let hasChanges = false;
    for await (const { content, end } of readSourceFile(file)) {
      if (content.kind !== 'change') await loader.load(content);
      else {
        // The commands of each file begin in database 0.
        if (!hasChanges) await loader.select(0);
        hasChanges = true;
        await loader.replay(content.commands);
      }
      advance(at, end);
    }
  }
  await loader.flush();
  await resumeExpiries(job.kahuna, loader.suspension, job.progress);
}

/** Returns a summary, or throws the differences. */
async function compare(
  job: ImportJob,
  files: readonly SourceFile[],
  { merge, keyCount }: FileOptions & { readonly keyCount: number },
): Promise<string> {
  const imported = `Imported ${counted(keyCount, 'key')}.`;
  const comparison = new Comparison(job.progress, { keyCount, isSuspended: false, lagMs: 0 });
  try {
    await comparison.compareSnapshot(job.kahuna, snapshotRecordsOf(files, job.signal));
    await comparison.finish(job.kahuna, { isExclusive: !merge });
  } catch (error) {
    throw new Error(`${imported} The result could not be compared with the file. ${messageOf(error)}.`, {
      cause: error,
    });
  }
  const { differences, expiredCount } = comparison;
  if (differences !== null) throw new Error(`${imported} Kahuna differs from the file. ${differences}`);
  const expired = expiredCount > 0 ? `, except for ${counted(expiredCount, 'key')} that had expired` : '';
  return `${imported} Compared with the file: Kahuna has each key with its value and expiry${expired}.`;
}

async function* snapshotRecordsOf(
  files: readonly SourceFile[],
  signal: AbortSignal,
): AsyncGenerator<SnapshotRecord, void, void> {
  for (const file of files) {
    for await (const { content } of readSourceFile(file)) {
      signal.throwIfAborted();
      if (content.kind !== 'change') yield content;
    }
  }
}

/** The returned function counts a record, and throws if the user has asked to stop. */
function meter(
  { progress, signal }: ImportJob,
  title: string,
  files: readonly SourceFile[],
): (fileIndex: number, position: number) => void {
  const sizes = files.map(({ size }) => size);
  const total = sumOf(sizes);
  const report = progress.step(title, 'record');
  let count = 0;
  return (fileIndex, position) => {
    signal.throwIfAborted();
    report(++count, (sumOf(sizes.slice(0, fileIndex)) + position) / total);
  };
}
