/**
 * The file `settings-record` in a data directory. It lets a node tell at its start which values an operator has edited
 * since the previous one, and gives it the cluster's settings before it opens its replicas.
 *
 * The content is a CRC-32 in decimal digits, a space, and the JSON object that it covers. Each section of that object maps
 * names to texts. Without the file, a node takes no value for edited, and has its own values until it reaches the cluster.
 * So a file that cannot be read or written causes only a warning.
 *
 * An outdated file makes the next start apply an old edit again, which may undo a later CONFIG SET. So a failed write is
 * repeated after pauses that double, and once more when the node stops.
 */
import { rethrowIfBug } from '../base/assert.ts';
import { crc32 } from '../base/checksum.ts';
import { messageOf } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { Disk, TimerHandle, Timers } from '../base/platform.ts';

export const SETTINGS_RECORD_FILE = 'settings-record';
/** The pause after the first failed write, in ms. All pauses together take about 18 hours. */
const RETRY_FIRST_MS = 1_000;
const RETRIES_MAX = 16;

/**
 * `given`: the cluster settings in this node's file, environment and flags. `cluster`: the cluster's settings as this node
 * knew them last. `users`: a digest of each line of `aclfile`. `password`: a digest of `requirepass`.
 */
type SectionName = 'given' | 'cluster' | 'users' | 'password';
export type Section = ReadonlyMap<string, string>;

interface RecordPlace {
  readonly disk: Pick<Disk, 'list' | 'readFile' | 'writeFileAtomically'>;
  readonly directory: string;
  readonly log: Logger;
  /** Absent if a failed write is not to be repeated. */
  readonly timers?: Timers;
}

export class SettingsRecord {
  readonly #place: RecordPlace | null;
  readonly #sections: Map<string, Section>;
  /** The content that the file has, or will have after the pending writes; null if a write has failed. */
  #content: string | null;
  #writing: Promise<void> = Promise.resolve();
  #retry: TimerHandle | null = null;
  /** Since the last change. */
  #retryCount = 0;
  #isClosed = false;

  /** Without a place, the record is only in memory. */
  constructor(place: RecordPlace | null = null, sections = new Map<string, Section>()) {
    this.#place = place;
    this.#sections = sections;
    this.#content = encode(sections);
  }

  /** Undefined if no start has recorded the section. */
  get(name: SectionName): Section | undefined {
    return this.#sections.get(name);
  }

  /** Resolves when the file is written, or the failure is logged. */
  set(name: SectionName, section: Section): Promise<void> {
    this.#sections.set(name, section);
    this.#retryCount = 0;
    return this.#enqueueWrite();
  }

  /** Resolves when no write is pending. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#enqueueWrite();
  }

  #enqueueWrite(): Promise<void> {
    this.#writing = this.#writing.then(() => this.#write());
    return this.#writing;
  }

  async #write(): Promise<void> {
    const content = encode(this.#sections);
    if (this.#place === null || content === this.#content) return;
    const { disk, directory, log } = this.#place;
    const hasFailed = this.#content === null;
    this.#retry?.cancel();
    this.#content = content;
    try {
      await disk.writeFileAtomically(`${directory}/${SETTINGS_RECORD_FILE}`, Buffer.from(content, 'utf8'));
      if (hasFailed) log.info('the record of the settings is stored again');
    } catch (error) {
      rethrowIfBug(error);
      this.#content = null;
      this.#retryLater(this.#place, messageOf(error));
    }
  }

  #retryLater({ log, timers }: RecordPlace, error: string): void {
    if (timers === undefined || this.#isClosed || this.#retryCount === RETRIES_MAX) {
      log.warn('the record of the settings was not stored, so the next start may undo CONFIG SET', { error });
      return;
    }
    const retryInMs = RETRY_FIRST_MS * 2 ** this.#retryCount++;
    log.warn('the record of the settings was not stored', { error, retryInMs });
    this.#retry = timers.after(retryInMs, () => void this.#enqueueWrite());
  }
}

export async function openSettingsRecord(place: RecordPlace): Promise<SettingsRecord> {
  const { disk, directory, log } = place;
  if (!(await disk.list(directory)).includes(SETTINGS_RECORD_FILE)) return new SettingsRecord(place);
  try {
    return new SettingsRecord(place, decode(await disk.readFile(`${directory}/${SETTINGS_RECORD_FILE}`)));
  } catch (error) {
    rethrowIfBug(error);
    log.warn('the record of the settings is unreadable, so edits since the last start have no effect', {
      error: messageOf(error),
    });
    return new SettingsRecord(place);
  }
}

function encode(sections: ReadonlyMap<string, Section>): string {
  const plain = Array.from(sections, ([name, section]) => [name, Object.fromEntries(section)] as const);
  const json = JSON.stringify(Object.fromEntries(plain));
  return `${crc32(Buffer.from(json, 'utf8'))} ${json}`;
}

function decode(content: Buffer): Map<string, Section> {
  const space = content.indexOf(' ');
  const json = content.subarray(space + 1);
  if (content.toString('latin1', 0, space) !== String(crc32(json))) throw new Error('its checksum is wrong');
  const sections = JSON.parse(json.toString('utf8')) as Record<string, Record<string, string>>;
  return new Map(Object.entries(sections).map(([name, section]) => [name, new Map(Object.entries(section))]));
}
