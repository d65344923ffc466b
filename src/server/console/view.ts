/** The server's answers to the page, as JSON. All texts are ready to be shown. */
import type { Clock } from '../../base/platform.ts';
import type { CommandTable } from '../command-table.ts';
import type { ConsoleClient } from './console-client.ts';

export type Cell = string | { readonly text: string; readonly tone: 'good' | 'warning' | 'bad' };

export interface Table {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
  /** Why rows are missing; may be empty. */
  readonly note: string;
}

/** Totals since the start of the node. The page draws the differences between them, so the node keeps no history. */
export interface Counters {
  readonly atMs: number;
  readonly commands: number;
  readonly errors: number;
  /** Item i counts the commands that took up to 2^i µs. Null if the user may not know. */
  readonly latencies: readonly number[] | null;
}

export interface ConsoleView {
  readonly tables: readonly Table[];
  readonly counters?: Counters;
  /** The cursor at which a listing continues; absent at its end. */
  readonly cursor?: string;
}

/**
 * A view gets no other component of the server, so everything that it shows has passed the check of the user's rights.
 */
export interface ViewSources {
  readonly client: ConsoleClient;
  readonly query: URLSearchParams;
  readonly table: CommandTable;
  readonly clock: Clock;
}

export type ReadView = (sources: ViewSources) => Promise<ConsoleView>;
