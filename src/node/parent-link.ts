/**
 * The link between a node and the program that has started it as a child process (node-process.ts): a socket on
 * descriptor 3. The node reports the progress of its start, one line of JSON for each stage. The socket closes when the
 * parent ends, even by kill -9, and then the node ends too.
 */
import { rmSync } from 'node:fs';
import { isIPv6, Socket } from 'node:net';
import { listenAddresses } from '../config/network-settings.ts';
import type { SettingValues } from '../config/settings.ts';
import { hasPlainPort } from '../config/tls-settings.ts';
import { consoleUrlOf } from './logging/ready-line.ts';
import {
  LINK_DESCRIPTOR,
  LINK_VARIABLE,
  type NodeAddress,
  type StartReport,
  type StartStage,
} from './logging/start-report.ts';

/** Other nodes may still be writing to the directory. */
const REMOVAL_RETRIES = 5;
const LOOPBACK_OF_WILDCARD: ReadonlyMap<string, string> = new Map([
  ['0.0.0.0', '127.0.0.1'],
  ['::', '::1'],
]);

export interface ParentLink {
  /** `port` is the actual port. */
  report(stage: StartStage, values: SettingValues, port: number): void;
}

/** Null if the node was started in another way. */
export function openParentLink(): ParentLink | null {
  const temporaryDirectory = process.env[LINK_VARIABLE];
  if (temporaryDirectory === undefined) return null;
  const socket = new Socket({ fd: LINK_DESCRIPTOR });
  const end = (): void => endWithParent(temporaryDirectory);
  socket.on('error', end).on('end', end).resume().unref();
  return {
    report: (stage, values, port) => {
      const consoleUrl = values['admin-port'] === 0 ? null : consoleUrlOf(values);
      const report: StartReport = { stage, address: addressOf(values, port), consoleUrl };
      socket.write(`${JSON.stringify(report)}\n`);
    },
  };
}

/** A kill loses nothing that was acknowledged, and it does not wait for LevelDB or for other nodes. */
function endWithParent(temporaryDirectory: string): void {
  try {
    if (temporaryDirectory !== '') {
      rmSync(temporaryDirectory, { recursive: true, force: true, maxRetries: REMOVAL_RETRIES });
    }
  } finally {
    process.kill(process.pid, 'SIGKILL');
  }
}

function addressOf(values: SettingValues, port: number): NodeAddress {
  const addresses = listenAddresses(values.bind);
  const bound = (addresses.find(({ isOptional }) => !isOptional) ?? addresses[0])?.host ?? '';
  const host = LOOPBACK_OF_WILDCARD.get(bound) ?? bound;
  const scheme = hasPlainPort(values) ? 'redis' : 'rediss';
  const login = values.requirepass === '' ? '' : `default:${encodeURIComponent(values.requirepass)}@`;
  return { host, port, url: `${scheme}://${login}${isIPv6(host) ? `[${host}]` : host}:${port}` };
}
