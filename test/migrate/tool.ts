/** Runs import and export in this process, and stands between them and a server. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { Command } from 'commander';
import { addMigrateCommands } from '../../src/bin/tools/migrate.ts';

/** Resolves with all that was printed. */
export async function runTool(port: number, args: readonly string[], onText?: (text: string) => void): Promise<string> {
  let printed = '';
  const write = (text: string): void => {
    printed += text;
    onText?.(text);
  };
  const program = new Command().exitOverride().configureOutput({ writeOut: write, writeErr: write });
  addMigrateCommands(program, async () => ({ host: '127.0.0.1', port }));
  await program.parseAsync(args, { from: 'user' });
  return printed;
}

/** Calls only the listeners that have come since `others`: those of the test runner would end the process. */
export function pressCtrlC(others: readonly unknown[]): void {
  for (const listener of process.listeners('SIGINT')) if (!others.includes(listener)) listener('SIGINT');
}

export interface Trap {
  readonly side: 'request' | 'reply';
  readonly text: string;
  /** Runs once, when the bytes up to the end of the text have passed. The others wait; 'cut' ends the connection. */
  readonly action: () => Promise<'cut' | 'pass'>;
}

/** Calls `use` with the port of a proxy. Fails if the text never came. */
export async function withTrap<T>(port: number, trap: Trap, use: (port: number) => Promise<T>): Promise<T> {
  let isSprung = false;
  const sockets: Socket[] = [];
  const pump = async (from: Socket, to: Socket, side: Trap['side']): Promise<void> => {
    let tail = '';
    for await (const chunk of from as AsyncIterable<Buffer>) {
      const seen = tail + chunk.toString('latin1');
      const found = isSprung || side !== trap.side ? -1 : seen.indexOf(trap.text);
      const end = found < 0 ? 0 : found + trap.text.length - tail.length;
      tail = seen.slice(-trap.text.length);
      if (found >= 0) {
        isSprung = true;
        to.write(chunk.subarray(0, end));
        if ((await trap.action()) === 'cut') break;
      }
      to.write(chunk.subarray(end));
    }
    to.end();
  };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    sockets.push(client, server);
    pump(client, server, 'request').catch(() => server.end());
    pump(server, client, 'reply').catch(() => client.end());
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  try {
    const result = await use((proxy.address() as AddressInfo).port);
    if (!isSprung) throw new Error(`${trap.text} never passed the proxy`);
    return result;
  } finally {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  }
}

/** Commands as Redis logs them. */
export function logOf(...lines: string[]): string {
  const frame = (words: string[]): string =>
    `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
  return lines.map((line) => frame(line.split(' '))).join('');
}
