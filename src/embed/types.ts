/// <reference lib="esnext.disposable" preserve="true" />
/** The public types of the package entry `kahuna`. They must not refer to any other layer, whose types are not shipped. */

/**
 * Settings by their names in docs/reference/settings.md, such as `maxmemory` or `'election-timeout'`. A boolean stands
 * for `yes` or `no`.
 */
export type Settings = Readonly<Record<string, string | number | boolean | undefined>>;

export interface ClusterOptions {
  /** The number of nodes, or the settings of each node. The default is 3. */
  readonly nodes?: number | readonly Settings[] | undefined;
  /** A setting for all nodes. */
  readonly [setting: string]: Settings[string] | readonly Settings[];
}

/** What a single server and a node of a cluster have in common. */
export interface Endpoint {
  /** Such as `redis://127.0.0.1:41234`. It includes the password of `requirepass`. */
  readonly url: string;
  readonly host: string;
  readonly port: number;
  /** The data directory. */
  readonly dir: string;
  /** The id of the process; undefined if it is not running. */
  readonly pid: number | undefined;
  /**
   * Resolves when the process has ended, and never rejects. The value is null after `close`, `stop` or `kill`.
   * Otherwise it is an error with the exit code and the end of the log.
   */
  readonly ended: Promise<Error | null>;
  /** What the process has logged so far. */
  readLog(): string;
}

export interface Server extends Endpoint, AsyncDisposable {
  /** Ends the server and removes its temporary directory. It may be called more than once. */
  close(): Promise<void>;
}

export interface ClusterNode extends Endpoint {
  /** `n1`, `n2` and so on. */
  readonly name: string;
  /** Shuts the node down gracefully, as SIGTERM does: it first hands its leaderships over. */
  stop(): Promise<void>;
  /** Ends the node at once, as a crash does. */
  kill(): Promise<void>;
  /** Starts the node again, with its data and ports. Does nothing if it is running. */
  start(): Promise<void>;
  /** `stop`, and then `start`. */
  restart(): Promise<void>;
}

export interface Cluster extends AsyncDisposable {
  /** There is always at least one. */
  readonly nodes: [ClusterNode, ...ClusterNode[]];
  /** The `url` of each node. */
  readonly urls: string[];
  /** Ends all nodes and removes the temporary directory. It may be called more than once. */
  close(): Promise<void>;
}
