/**
 * Two nodes prove to each other that they know the cluster's secret, without sending it: a challenge-response with
 * HMAC-SHA256 in both directions, each proof bound to both nonces, both identities and its direction, so that it can be
 * neither replayed nor reflected.
 *
 *   dialler → hello      version, cluster id, node, boot epoch, purpose, nonce
 *   acceptor → challenge version, cluster id, node, boot epoch, nonce, proof("acceptor")
 *   dialler → proof      proof("dialler")
 *   acceptor → welcome   (empty: the link is up)
 *   either   → refusal   the reason for no link (refusals.ts); the connection ends
 *
 * Without a configured secret the proofs are made with an empty key: nodes then trust their network, as the
 * configuration page says.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { type ByteReader, ByteWriter } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';
import * as s from '../base/schema.ts';
import { refused } from './refusals.ts';

const PROTOCOL_VERSION = 1;
export const NONCE_BYTES = 32;
const PROOF_BYTES = 32;
const TEXT_BYTES_MAX = 256;

/**
 * Purposes of a connection: append-only. An inquiry ends with the handshake. A node that wants to join is not a member
 * yet: it names no cluster, and has the number 0.
 */
export const PURPOSES = { link: 1, snapshot: 2, inquiry: 3, join: 4, ephemeralSnapshot: 5 } as const;
export type Purpose = (typeof PURPOSES)[keyof typeof PURPOSES];

export interface Identity {
  readonly clusterId: string;
  readonly node: NodeId;
  /** Different for each start of the process. */
  readonly bootEpoch: number;
}

export interface Hello extends Identity {
  readonly purpose: Purpose;
  readonly nonce: Uint8Array;
}

const IDENTITY: s.Schema<Identity> = { write: writeIdentity, read: readIdentity };
const PURPOSE = s.map(s.u8, purposeOf, (purpose) => purpose);
export const HELLO: s.Schema<Hello> = s.merge(IDENTITY, s.struct({ purpose: PURPOSE, nonce: fixed(NONCE_BYTES) }));
export const CHALLENGE = s.merge(IDENTITY, s.struct({ nonce: fixed(NONCE_BYTES), proof: fixed(PROOF_BYTES) }));

/** The result has its own memory. */
function fixed(count: number): s.Schema<Uint8Array> {
  return { write: (writer, bytes) => writer.bytes(bytes), read: (reader) => Uint8Array.from(reader.bytes(count)) };
}

function purposeOf(number: number): Purpose {
  const purpose = Object.values(PURPOSES).find((known) => known === number);
  if (purpose === undefined) throw refused(`unknown purpose ${number}`);
  return purpose;
}

/** The proof that `side` knows the secret, for this one handshake. */
export function proofOf(
  secret: string,
  side: 'dialler' | 'acceptor',
  parts: { readonly hello: Hello; readonly acceptor: Identity; readonly nonce: Uint8Array },
): Uint8Array {
  const writer = new ByteWriter(512);
  HELLO.write(writer, parts.hello);
  writeIdentity(writer, parts.acceptor);
  writer.bytes(parts.nonce);
  return createHmac('sha256', secret).update(`kahuna ${side} `).update(writer.finish()).digest();
}

export function isProofValid(expected: Uint8Array, given: Uint8Array): boolean {
  return expected.length === given.length && timingSafeEqual(expected, given);
}

function writeIdentity(writer: ByteWriter, identity: Identity): void {
  writer.u16(PROTOCOL_VERSION);
  writer.lengthPrefixed(Buffer.from(identity.clusterId, 'utf8'));
  writer.u32(identity.node);
  writer.u64(identity.bootEpoch);
}

function readIdentity(reader: ByteReader): Identity {
  const version = reader.u16();
  if (version !== PROTOCOL_VERSION) {
    throw refused(`the other node speaks protocol version ${version}, this one ${PROTOCOL_VERSION}`);
  }
  const text = reader.lengthPrefixed();
  if (text.length > TEXT_BYTES_MAX) throw refused('the cluster id is too long');
  const clusterId = Buffer.from(text).toString('utf8');
  if (!Buffer.from(clusterId, 'utf8').equals(text)) throw refused('the cluster id is no text');
  const node = reader.u32();
  const bootEpoch = reader.u64();
  return { clusterId, node, bootEpoch };
}
