/** The server's answers to the page, as JSON. All texts are ready to be shown. */
import type { Clock } from '../../base/platform.ts';
import type { Finding } from '../health/checks.ts';
import type { ReportCollector } from '../health/node-reports.ts';
import type { ConsoleClient } from './console-client.ts';
import type { Counters, History, HistoryPage } from './history.ts';

export type Cell = string | { readonly text: string; readonly tone: 'good' | 'warning' | 'bad' };

/** The name of a view and its parameters, such as `keys?cursor=17`. */
export type Link = string;

export interface Table {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
  /** Why rows are missing; may be empty. */
  readonly note: string;
  /** For each row, what its first cell opens. */
  readonly links?: readonly (Link | null)[];
  /** A page of one value, shown in place of rows. */
  readonly text?: string;
  /** Leads to other pages of this table. */
  readonly pages?: readonly { readonly label: string; readonly link: Link }[];
}

export interface Health {
  /** The node that has made the checks. */
  readonly node: string;
  readonly level: Finding['level'];
  readonly headline: string;
  readonly findings: readonly Finding[];
  /** The consoles of the other connected nodes, for the case that this one stops answering. */
  readonly others: readonly { readonly name: string; readonly url: string }[];
}

export interface MapReplica {
  readonly partition: number;
  readonly role: 'leader' | 'follower' | 'arriving' | 'leaving' | 'unreachable';
  readonly hasLeader: boolean;
}

export interface PartitionMap {
  readonly nodes: readonly {
    readonly name: string;
    readonly health: Cell;
    readonly detail: string;
    readonly replicas: readonly MapReplica[];
  }[];
  /** One sentence for each running move, split or merge. */
  readonly changes: readonly string[];
}

export interface Total {
  readonly label: string;
  readonly text: string;
}

export interface ConsoleView {
  readonly tables: readonly Table[];
  readonly health?: Health;
  readonly totals?: readonly Total[];
  readonly map?: PartitionMap;
  readonly counters?: Counters;
  readonly history?: HistoryPage;
  /** The cursor at which a listing continues; absent at its end. */
  readonly cursor?: string;
}

/**
 * A view reads keys only through `client`, which checks the user's rights. Before it shows anything from the other
 * sources, it makes sure that the user may run the command that reveals the same facts.
 */
export interface ViewSources {
  readonly client: ConsoleClient;
  readonly query: URLSearchParams;
  readonly clock: Clock;
  /** They reveal what INFO does, and some settings. */
  readonly reports: Pick<ReportCollector, 'collect'>;
  /** It reveals what INFO and LATENCY HISTOGRAM do. */
  readonly history: Pick<History, 'counters' | 'page'>;
  /** The names in `backup-place`, which KAHUNA.BACKUP LIST reveals. */
  readonly backupTargets: readonly string[];
}

export type ReadView = (sources: ViewSources) => Promise<ConsoleView>;

export function linkTo(view: string, parameters: Readonly<Record<string, string>>): Link {
  return `${view}?${new URLSearchParams(parameters).toString()}`;
}

/** A table that only says why it has no rows. */
export function emptyTable(title: string, note: string): Table {
  return { title, columns: [], rows: [], note };
}
