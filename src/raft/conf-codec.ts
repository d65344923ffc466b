/**
 * The bytes of configurations and of their changes. They outlive a process: changes are stored in the log,
 * configurations in checkpoints. So the numbers of the kinds are append-only, and the first byte is a version.
 */
import { ByteReader, ByteWriter, copyBytes } from '../base/bytes.ts';
import { KahunaError } from '../base/errors.ts';
import type { NodeId } from '../base/ids.ts';
import { MEMBERS_MAX, objectionToConf } from './membership.ts';
import type { ConfChange, ConfState } from './types.ts';

const VERSION = 1;

type ChangeKind = ConfChange['changes'][number]['kind'];

const CHANGE_KINDS = { addVoter: 1, addLearner: 2, remove: 3 } as const satisfies Record<ChangeKind, number>;

export function encodeConfChange(change: ConfChange): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(VERSION);
  writer.u8(change.joint ? 1 : 0);
  writer.u16be(change.changes.length);
  for (const { kind, node } of change.changes) {
    writer.u8(CHANGE_KINDS[kind]);
    writer.u32be(node);
  }
  writer.u32be(change.context.length);
  writer.bytes(change.context);
  return writer.finishCopy();
}

/** Throws KahunaError. The context is a copy. */
export function decodeConfChange(bytes: Uint8Array): ConfChange {
  const reader = new ByteReader(bytes);
  expectVersion(reader);
  const joint = reader.u8();
  if (joint > 1) malformed(`joint flag ${joint}`);
  const count = reader.u16be();
  if (count > MEMBERS_MAX) malformed(`${count} changes at once`);
  const changes: { kind: ChangeKind; node: NodeId }[] = [];
  for (let i = 0; i < count; i++) changes.push({ kind: readKind(reader), node: readNode(reader) });
  const context = copyBytes(reader.bytes(reader.u32be()));
  reader.expectEnd();
  return { changes, joint: joint === 1, context };
}

function readKind(reader: ByteReader): ChangeKind {
  const number = reader.u8();
  switch (number) {
    case CHANGE_KINDS.addVoter:
      return 'addVoter';
    case CHANGE_KINDS.addLearner:
      return 'addLearner';
    case CHANGE_KINDS.remove:
      return 'remove';
    default:
      return malformed(`kind of change ${number}`);
  }
}

export function encodeConfState(conf: ConfState): Uint8Array {
  const writer = new ByteWriter(64);
  writeConfState(writer, conf);
  return writer.finishCopy();
}

/** Throws KahunaError. */
export function decodeConfState(bytes: Uint8Array): ConfState {
  const reader = new ByteReader(bytes);
  const conf = readConfState(reader);
  reader.expectEnd();
  return conf;
}

export function writeConfState(writer: ByteWriter, conf: ConfState): void {
  writer.u8(VERSION);
  writeNodes(writer, conf.voters);
  writeNodes(writer, conf.votersOutgoing);
  writeNodes(writer, conf.learners);
  writeNodes(writer, conf.learnersNext);
}

export function readConfState(reader: ByteReader): ConfState {
  expectVersion(reader);
  const conf: ConfState = {
    voters: readNodes(reader),
    votersOutgoing: readNodes(reader),
    learners: readNodes(reader),
    learnersNext: readNodes(reader),
  };
  const objection = objectionToConf(conf);
  if (objection !== null) malformed(objection);
  return conf;
}

function writeNodes(writer: ByteWriter, nodes: readonly NodeId[]): void {
  writer.u16be(nodes.length);
  for (const node of nodes) writer.u32be(node);
}

function readNodes(reader: ByteReader): NodeId[] {
  const count = reader.u16be();
  if (count > MEMBERS_MAX) malformed(`${count} members`);
  const nodes: NodeId[] = [];
  for (let i = 0; i < count; i++) nodes.push(readNode(reader));
  return nodes;
}

export function readNode(reader: ByteReader): NodeId {
  const node = reader.u32be();
  if (node === 0) malformed('node id 0');
  return node;
}

function expectVersion(reader: ByteReader): void {
  const version = reader.u8();
  if (version !== VERSION) malformed(`version ${version}, known is ${VERSION}`);
}

/** Throws because no encoder of this layer can have written the bytes. */
export function malformed(what: string): never {
  throw new KahunaError('BYTES_MALFORMED', `malformed Raft bytes: ${what}`);
}
