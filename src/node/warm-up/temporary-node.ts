/** A single node that uses neither the disk nor the network. Only this thread can reach it. */
import { mustExist } from '../../base/assert.ts';
import { silentLogger } from '../../base/log.ts';
import type {
  Connection,
  ConnectionHandler,
  Disk,
  Network,
  Platform,
  ProcessControl,
  Timers,
} from '../../base/platform.ts';
import { defaultValues, Settings } from '../../config/live.ts';
import { BTreeStore } from '../../storage/memory/btree-store.ts';
import { MemoryFiles } from '../../storage/memory/memory-files.ts';
import { type NodeOptions, type RunningNode, startNode } from '../compose.ts';

export type TemporaryNodeOptions = Pick<NodeOptions, 'version' | 'facts'> & {
  readonly platform: Omit<Platform, 'disk' | 'network' | 'process'>;
};

/** Sends an encoded request, and resolves with its reply, which must be short. One call at a time. */
export type Call = (request: Buffer) => Promise<Uint8Array>;

/** The result of a call on a closed connection. */
const NO_REPLY = new Uint8Array(0);
/** The process belongs to the real node, so a start that fails must reject instead of ending it. */
const THROWING_PROCESS: ProcessControl = {
  machineBootId: '',
  fatal: (_reason, message, cause) => {
    throw new Error(`the temporary node has failed: ${message}`, { cause });
  },
};
const ignore = (): void => undefined;
const resolved = (): Promise<void> => Promise.resolve();

export async function startTemporaryNode(
  options: TemporaryNodeOptions,
): Promise<{ readonly node: RunningNode; readonly connect: () => Call }> {
  const { timers } = options.platform;
  let accept: ((connection: Connection) => void) | undefined;
  const network: Network = {
    listen: (_, onConnection) => {
      accept = onConnection;
      return Promise.resolve({ port: 0, close: resolved });
    },
    connect: () => Promise.reject(new Error('a temporary node has no network')),
  };
  const node = await startNode({
    ...options,
    platform: { ...options.platform, network, disk: forgetfulDisk(timers), process: THROWING_PROCESS },
    settings: new Settings(defaultValues()),
    log: silentLogger,
    configPath: '',
    openStore: () => Promise.resolve({ store: new BTreeStore(timers), isTailTorn: false }),
    onShutdown: ignore,
  });
  return { node, connect: () => connect(mustExist(accept, 'a started node listens'), timers) };
}

/** It drops what is written to the log, which only a restart would read. */
function forgetfulDisk(timers: Timers): Disk {
  const parts: Omit<Disk, keyof MemoryFiles> = {
    openForWriting: () =>
      Promise.resolve({ writeAndSync: (_bytes, _at, done) => timers.endOfTick(() => done(null)), close: resolved }),
    lock: () => Promise.resolve({ release: resolved }),
    space: () => null,
    fileBytes: () => 0,
    removeNow: ignore,
  };
  return Object.assign(new MemoryFiles(timers), parts);
}

function connect(accept: (connection: Connection) => void, timers: Timers): Call {
  let handler: ConnectionHandler | null = null;
  let answered: (reply: Uint8Array) => void = ignore;
  const close = (): void => {
    const closed = handler;
    handler = null;
    answered(NO_REPLY);
    timers.endOfTick(() => closed?.onClose());
  };
  accept({
    remoteAddress: '127.0.0.1:0',
    localAddress: '127.0.0.1:0',
    bufferedBytes: 0,
    attach: (attached) => (handler = attached),
    write: (reply) => answered(reply),
    writeBorrowed: (reply) => answered(Buffer.from(reply)),
    end: close,
    destroy: close,
    cork: ignore,
    uncork: ignore,
    pause: ignore,
    resume: ignore,
    probeWhenIdle: ignore,
  });
  return (request) =>
    new Promise((resolve) => {
      answered = resolve;
      if (handler === null) resolve(NO_REPLY);
      else handler.onData(request);
    });
}
