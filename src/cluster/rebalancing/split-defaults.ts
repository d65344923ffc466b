/**
 * Decides whether the defaults of `split-size` and `split-load` apply. They do only in a cluster of several nodes that
 * was created by a build with these defaults, because an application that works with one partition may fail with
 * several. Everywhere else both settings default to 0.
 *
 * An empty directory does not show that a cluster is new, since its node may have lost its disk. Only the initial
 * members learn that, when they find the metadata group blank everywhere (members/bootstrap.ts). Each of them notes it
 * in a file, and copies it into the member list as soon as the cluster has several nodes. A single node needs the file,
 * because it stores no member list until another node joins.
 */
import type { Logger } from '../../base/log.ts';
import type { Disk } from '../../base/platform.ts';
import type { Settings } from '../../config/live.ts';
import { SETTINGS } from '../../config/settings.ts';
import type { Members } from '../members/members.ts';
import { activeNodes } from '../metadata/placement.ts';
import type { LiveTopology, MemberList } from '../topology.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';

/** An empty file in the data directory. */
export const SPLITS_BY_DEFAULT_FILE = 'splits-by-default';

export interface SplitDefaultsHost {
  readonly disk: Pick<Disk, 'list' | 'writeFileAtomically'>;
  readonly dataDirectory: string;
  readonly log: Logger;
  readonly settings: Pick<Settings, 'setDefaults'>;
  readonly topology: Pick<LiveTopology, 'list'>;
  readonly members: Pick<Members, 'change'>;
  readonly routes: { readonly mayStoreList: boolean };
}

export class SplitDefaults {
  readonly #host: SplitDefaultsHost;
  readonly #task = new SingleBackgroundTask();
  #isClusterNew = false;
  #writing: Promise<void> = Promise.resolve();

  constructor(host: SplitDefaultsHost) {
    this.#host = host;
    this.listChanged();
  }

  async load(): Promise<void> {
    const { disk, dataDirectory } = this.#host;
    this.#isClusterNew = (await disk.list(dataDirectory)).includes(SPLITS_BY_DEFAULT_FILE);
  }

  /** This node takes part in the first start of its cluster. Resolves when that is stored. */
  clusterCreated(): Promise<void> {
    const { disk, dataDirectory, log } = this.#host;
    this.#isClusterNew = true;
    this.#writing = disk
      .writeFileAtomically(`${dataDirectory}/${SPLITS_BY_DEFAULT_FILE}`, new Uint8Array(0))
      .catch((error: unknown) => {
        log.warn('it was not stored that this cluster splits partitions by default', { error: String(error) });
      });
    return this.#writing;
  }

  tick(): void {
    const { topology, members, routes } = this.#host;
    if (!this.#isClusterNew || withSplitsByDefault(topology.list) === null || !routes.mayStoreList) return;
    this.#task.run(() => members.change(withSplitsByDefault));
  }

  listChanged(): void {
    const { list } = this.#host.topology;
    const applies = list.splitsByDefault === true && activeNodes(list).length > 1;
    this.#host.settings.setDefaults({
      'split-size': applies ? SETTINGS['split-size'].default : 0,
      'split-load': applies ? SETTINGS['split-load'].default : 0,
    });
  }

  /** Resolves when the file is complete. */
  close(): Promise<void> {
    return this.#writing;
  }
}

/** Null if the list is to stay as it is. */
function withSplitsByDefault(list: MemberList): MemberList | null {
  return list.splitsByDefault === true || list.nodes.length === 1 ? null : { ...list, splitsByDefault: true };
}
