/** A single server for a program or a test. */
import { join } from 'node:path';
import { NodeProcess } from '../node/node-process.ts';
import {
  createTemporaryDirectory,
  directoryOf,
  environmentOf,
  flagsOf,
  mergeSettings,
  PROGRAM,
  removeDirectory,
} from './launch.ts';
import type { Server, Settings } from './types.ts';

/**
 * Starts a server, by default on a free port and with a temporary directory, and resolves when it is ready. If it
 * cannot start, the promise rejects with the reason, and nothing is left to close.
 */
export async function startServer(settings: Settings = {}): Promise<Server> {
  const given = mergeSettings({ port: 0 }, settings);
  const lasting = directoryOf(given);
  const temporaryDirectory = createTemporaryDirectory();
  const dir = lasting ?? join(temporaryDirectory, 'data');
  let node: NodeProcess | null = null;
  const close = async (): Promise<void> => {
    // Data that is about to be removed needs no graceful shutdown.
    await (lasting === null ? node?.kill() : node?.stop());
    await removeDirectory(temporaryDirectory);
  };
  try {
    const started = (node = new NodeProcess({
      name: 'the server',
      program: PROGRAM,
      flags: flagsOf({ ...given, dir }),
      environment: environmentOf([given]),
      logFile: join(temporaryDirectory, 'server.log'),
      temporaryDirectory,
    }));
    return {
      ...(await started.reach('ready')),
      dir,
      get pid() {
        return started.pid;
      },
      ended: started.ended,
      readLog: () => started.readLog().join('\n'),
      close,
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
