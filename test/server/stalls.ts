/** Measures for how long one request keeps a real node from its other work, in CPU time of its thread. Linux only. */
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { RespClient } from '../../compat/harness/client.ts';
import type { KahunaCluster } from '../../compat/harness/kahuna.ts';
import { encodeRequest } from '../../compat/harness/resp.ts';
import { SETUPS, type Word } from './large-requests.ts';

/** These stop the node, lock its clients out, wait by design, or reach other servers. */
export const UNMEASURED =
  /^(shutdown|debug|monitor|p?sync|migrate|replicaof|slaveof|failover|wait|client\|(pause|kill|reply))/;

function cpuMs(pid: number, thread: string): number {
  return Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1').split(' ')[0]) / 1e6;
}

function encoded(words: readonly Word[]): Buffer {
  if (words.length < 1_000) return encodeRequest(words);
  return Buffer.from(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${String(word)}\r\n`).join('')}`);
}

export class StallMeter {
  readonly #node: KahunaCluster['nodes'][number];
  readonly #probe: RespClient;
  readonly #thread: string;

  private constructor(node: KahunaCluster['nodes'][number], probe: RespClient) {
    this.#node = node;
    this.#probe = probe;
    const threads = readdirSync(`/proc/${node.process.pid}/task`);
    [this.#thread] = threads.sort((a, b) => cpuMs(node.process.pid, b) - cpuMs(node.process.pid, a));
  }

  static async open({ nodes: [node] }: KahunaCluster): Promise<StallMeter> {
    const probe = await RespClient.connect(node.endpoint);
    // This makes the thread that serves clients the busiest.
    await probe.call('EVAL', 'for i = 1, 3e7 do end', '0');
    return new StallMeter(node, probe);
  }

  /** The most CPU time that passes between the replies to two PINGs, and the error of the request if it has one. */
  async measure(group: string, request: readonly Word[]): Promise<{ stallMs: number; error: string }> {
    const { endpoint } = this.#node;
    const { pid } = this.#node.process;
    for (const line of ['FLUSHALL', ...(SETUPS[group] ?? [])]) await this.#probe.call(...line.split(' '));
    // The reply is not decoded, because it may be huge.
    let error: string | null = null;
    const socket = connect(endpoint.port, endpoint.host)
      .on('data', (chunk) => (error ??= /^-(.*)/.exec(chunk.toString('latin1', 0, 100))?.[1] ?? ''))
      .on('error', ({ message }) => (error ??= message))
      .on('close', () => (error ??= 'closed'));
    socket.write(encoded(request));
    let stallMs = 0;
    // The log entry is applied after the reply, so the node must also have become idle.
    for (let lastMs = cpuMs(pid, this.#thread), idleCount = 0; idleCount < 3;) {
      await this.#probe.call('PING');
      await pause(3);
      const nowMs = cpuMs(pid, this.#thread);
      stallMs = Math.max(stallMs, nowMs - lastMs);
      idleCount = error !== null && nowMs - lastMs < 1 ? idleCount + 1 : 0;
      lastMs = nowMs;
    }
    socket.destroy();
    return { stallMs, error };
  }

  close(): void {
    this.#probe.close();
  }
}
