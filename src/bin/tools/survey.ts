/** Sends the same query to all nodes of a cluster, each on a connection of its own and with a time limit. */
import { setMaxListeners } from 'node:events';
import type { Command } from 'commander';
import { messageOf } from '../../base/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { connectCli } from '../cli-connection.ts';
import { formatRaw } from '../cli-format.ts';
import type { CliOptions } from '../cli-options.ts';
import { addTool, type HostAndPort } from './arguments.ts';
import { mustSucceed, type ToolContext } from './context.ts';
import { cell, type Row, rowsOf } from './tables.ts';

const ANSWER_TIMEOUT_MS = 10_000;

export interface Caller {
  /** Throws if the reply is an error. */
  call(...words: string[]): Promise<Reply>;
}

export interface Topology {
  readonly nodes: readonly Row[];
  readonly partitions: readonly Row[];
}

export interface Survey<Answer> extends Topology {
  /** By the node's name. */
  readonly answers: ReadonlyMap<string, Answer>;
  /** Why the other nodes gave none. */
  readonly failures: ReadonlyMap<string, string>;
}

export interface SurveyFlags {
  readonly local?: true;
}

export type InfoFields = ReadonlyMap<string, string>;

export function addSurveyTool(program: Command, name: string, description: string): Command {
  return addTool(program, name, description).option('--local', 'ask only the node that -h and -p name');
}

export async function readTopology(node: Caller): Promise<Topology> {
  const nodes = rowsOf(await node.call('KAHUNA.CLUSTER', 'NODES'));
  return { nodes, partitions: rowsOf(await node.call('KAHUNA.CLUSTER', 'PARTITIONS')) };
}

export async function readInfo(node: Caller, ...sections: string[]): Promise<InfoFields> {
  const lines = formatRaw(await node.call('INFO', ...sections)).matchAll(/^([^#:\r\n]+):(.*)$/gm);
  return new Map([...lines].map(([, name = '', value = '']) => [name, value]));
}

/** Rejects only if the node of the command line does not list the members. All nodes get the same login and TLS. */
export async function survey<Answer>(
  context: ToolContext,
  { local }: SurveyFlags,
  ask: (node: Caller) => Promise<Answer>,
): Promise<Survey<Answer>> {
  const options = context.host.options();
  const signal = context.host.signal();
  // Each node that is being asked adds a listener.
  setMaxListeners(0, signal);
  const topology = await visit(options, signal, readTopology);
  const askMember = async (member: Row): Promise<Answer> => {
    if (member.get('connected') !== 1) throw new Error('it is not connected to the cluster');
    const address = member.get('self') === 1 ? options : addressOf(member);
    if (address === null) throw new Error(`its address is not known: ${cell(member.get('client'))}`);
    return visit({ ...options, ...address }, signal, async (node) => {
      // Behind a tunnel or a load balancer, an address may lead to another server.
      const isMeant = (await readInfo(node, 'kahuna')).get('node_hex_id') === member.get('hex-id');
      if (!isMeant) throw new Error(`another server answers at ${address.host}:${address.port}`);
      return ask(node);
    });
  };
  const members = topology.nodes.filter((member) => !local || member.get('self') === 1);
  const answers = new Map<string, Answer>();
  const failures = new Map<string, string>();
  for (const [i, result] of (await Promise.allSettled(members.map(askMember))).entries()) {
    const name = cell(members[i]?.get('name'));
    if (result.status === 'fulfilled') answers.set(name, result.value);
    else failures.set(name, messageOf(result.reason));
  }
  signal.throwIfAborted();
  return { ...topology, answers, failures };
}

/** The address for clients in a row of KAHUNA.CLUSTER NODES; null if it is not known. */
export function addressOf(member: Row): HostAndPort | null {
  const [, host, port] = /^(.+):([1-9]\d*)$/.exec(cell(member.get('client'))) ?? [];
  return host === undefined ? null : { host, port: Number(port) };
}

/** Runs `ask` on a new connection, with a time limit. */
export async function visit<Answer>(
  options: CliOptions,
  signal: AbortSignal,
  ask: (node: Caller) => Promise<Answer>,
): Promise<Answer> {
  const end = new AbortController();
  const timer = setTimeout(() => end.abort(new Error(`no answer within ${ANSWER_TIMEOUT_MS} ms`)), ANSWER_TIMEOUT_MS);
  const interrupt = (): void => end.abort(signal.reason);
  signal.addEventListener('abort', interrupt);
  try {
    signal.throwIfAborted();
    const connection = await connectCli(options, { database: 0, signal: end.signal });
    return await ask({ call: async (...words) => mustSucceed(await connection.call(words)) });
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', interrupt);
    end.abort();
  }
}
