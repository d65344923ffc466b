/** The whole server, as session commands and reports use it: built once by server.ts. */
import type { Clients } from './clients/clients.ts';
import type { CommandExecutor } from './command-executor.ts';
import type { ServerContext } from './context.ts';
import type { Dispatcher } from './dispatch.ts';
import type { CommandRecorder } from './observe/command-recorder.ts';
import type { Monitors } from './observe/monitor.ts';
import type { RemoteClients } from './clients/remote-clients.ts';
import type { Sentinel } from './sentinel/sentinel.ts';
import type { ServerGate } from './server-gate.ts';

export interface ServerComponents extends ServerContext {
  readonly gate: ServerGate;
  readonly dispatcher: Dispatcher;
  readonly executor: CommandExecutor;
  readonly recorder: CommandRecorder;
  readonly clients: Clients;
  readonly remoteClients: RemoteClients;
  readonly monitors: Monitors;
  readonly sentinel: Sentinel;
}
