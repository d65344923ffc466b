/**
 * The work of KAHUNA.BACKUP CREATE, VERIFY, DELETE and LIST on this node. A job belongs to the node, not to the
 * connection that began it: a client library that gives up waiting must not end the nightly backup.
 */
import { messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';
import { within } from '../../base/time/timeouts.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { ClusterReader, type ReadCluster } from './cluster-reader.ts';
import type { BackupRunner, BackupTask, RunningTask } from './runner.ts';

const NO_BACKUP_RUNNER = new ErrorReply('ERR this node cannot store backups; use kahuna-cli backup');
const backupRunning = (action: string, location: string): ErrorReply =>
  new ErrorReply(`ERR KAHUNA.BACKUP ${action} ${location} is still running on this node`);
/** `reason` may have any characters. */
const backupFailed = (reason: string): ErrorReply =>
  new ErrorReply(
    `ERR the backup command has failed: ${Buffer.from(reason.replace(/[\r\n]/g, ' ')).toString('latin1')}`,
  );

/** A node that shuts down waits this long for the release of a hold. */
const RELEASE_MS_MAX = 2_000;
const SHUTTING_DOWN = 'the node shuts down';

export interface BackupJobsOptions {
  readonly runner: BackupRunner | null;
  readonly cluster: ReadCluster;
  readonly platform: Pick<Platform, 'clock' | 'timers'>;
  readonly log: Logger;
}

export interface JobReport {
  readonly action: BackupTask['action'];
  /** Its name in `backup-place`. */
  readonly target: string;
  readonly startedWallMs: number;
  /** The time so far, if it is still running. */
  readonly tookMs: number;
  /** From the cluster, before compression. */
  readonly readBytes: number;
  /** Null while it runs, and after a success. */
  readonly error: string | null;
}

interface BackupJob {
  readonly report: () => JobReport;
  readonly task: RunningTask;
  readonly ended: Promise<void>;
  /** Why it was stopped. */
  stopReason: string | null;
}

/** LIST has a queue of its own, so that it works during a long backup. */
type Queue = 'work' | 'list';

export class BackupJobs {
  /** The last job that has ended, other than a LIST. */
  last: JobReport | null = null;
  /** Null before the first CREATE has ended. */
  wasLastCreateGood: boolean | null = null;
  /** Of CREATE and VERIFY. Those that were stopped count too. */
  failureCount = 0;
  /** By backup target: when the last successful CREATE began. That backup has every write acknowledged before then. */
  readonly createdWallMs = new Map<string, number>();
  /**
   * The time of the last snapshot that a client such as `kahuna-cli backup create` has read to its end; 0 if there was
   * none. The node cannot know whether the client has stored it.
   */
  readWallMs = 0;
  readonly #options: BackupJobsOptions;
  readonly #jobs = new Map<Queue, BackupJob>();
  #isClosed = false;

  constructor(options: BackupJobsOptions) {
    this.#options = options;
  }

  get running(): JobReport | null {
    return this.#jobs.get('work')?.report() ?? null;
  }

  /** Resolves with the task's result, when the next job may begin. Rejects with ReplyError. */
  async run(target: string, wanted: BackupTask): Promise<unknown> {
    const { runner, cluster, platform } = this.#options;
    const { action } = wanted;
    const queue = action === 'list' ? 'list' : 'work';
    const other = this.#jobs.get(queue)?.report();
    if (runner === null) return fail(NO_BACKUP_RUNNER);
    if (this.#isClosed) return fail(backupFailed(SHUTTING_DOWN));
    if (other !== undefined) return fail(backupRunning(other.action.toUpperCase(), other.target));

    const { clock } = platform;
    const [startedMs, startedWallMs] = [clock.monotonicMs(), Math.floor(clock.wallMs())];
    const reader = new ClusterReader(cluster);
    const task = runner(wanted, (argv) => reader.ask(argv));
    const report = (error: string | null = null): JobReport => {
      const tookMs = Math.round(clock.monotonicMs() - startedMs);
      return { action, target, startedWallMs, tookMs, readBytes: reader.readBytes, error };
    };
    const failure = task.result.then(
      () => null,
      (error: unknown) => job.stopReason ?? messageOf(error),
    );
    const ended = failure.then(async (error) => {
      await reader.close();
      this.#jobs.delete(queue);
      if (queue === 'work') this.#record(report(error));
    });
    const job: BackupJob = { report, task, ended, stopReason: null };
    this.#jobs.set(queue, job);
    await ended;
    const error = await failure;
    return error === null ? task.result : fail(backupFailed(error));
  }

  /** Resolves when the job has ended; false if none was running. */
  async cancel(): Promise<boolean> {
    const job = this.#jobs.get('work');
    if (job !== undefined) await stop(job, 'it was cancelled');
    return job !== undefined;
  }

  /** Stops all jobs, and refuses new ones. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#jobs.size === 0) return;
    const stopped = Promise.all([...this.#jobs.values()].map((job) => stop(job, SHUTTING_DOWN)));
    await within(this.#options.platform.timers, RELEASE_MS_MAX, stopped, null);
  }

  #record(report: JobReport): void {
    const { action, target, tookMs, error } = report;
    const { log } = this.#options;
    this.last = report;
    if (action === 'create') this.wasLastCreateGood = error === null;
    if (action === 'create' && error === null) this.createdWallMs.set(target, report.startedWallMs);
    if (action !== 'delete' && error !== null) this.failureCount++;
    if (error === null) log.info('a backup command has ended', { action, place: target, tookMs });
    else log.warn('a backup command has failed', { action, place: target, tookMs, error });
  }
}

function stop(job: BackupJob, reason: string): Promise<void> {
  job.stopReason ??= reason;
  job.task.stop();
  return job.ended;
}
