/** What each side of a connection sends and checks during the handshake. handshake.ts defines the messages. */
import { decode, encode } from '../base/schema.ts';
import { LINK_KINDS, malformed } from './frames.ts';
import {
  CHALLENGE,
  HELLO,
  type Hello,
  type Identity,
  isProofValid,
  proofOf,
  type Purpose,
  PURPOSES,
} from './handshake.ts';
import { REFUSALS, refused, toldRefusal } from './refusals.ts';
import type { NodeId } from '../base/ids.ts';

export interface HandshakeSide {
  readonly identity: Identity;
  readonly secret: string;
  readonly nonce: Uint8Array;
  send(kind: number, payload: Uint8Array): void;
}

/** Receives a message at each `yield`. Throws if the other side is refused. */
export type HandshakeSteps<Result> = Generator<undefined, Result, { readonly kind: number; readonly payload: Buffer }>;

export function* dialSteps(
  side: HandshakeSide,
  purpose: Purpose,
  node: NodeId,
): HandshakeSteps<Identity & Pick<Hello, 'purpose'>> {
  const { identity, secret, nonce } = side;
  const hello: Hello = { ...identity, purpose, nonce };
  side.send(LINK_KINDS.hello, encode(HELLO, hello));
  const challenge = decode(CHALLENGE, yield* receive('challenge'));
  checkIdentity(identity, challenge, node, purpose);
  const parts = { hello, acceptor: challenge, nonce: challenge.nonce };
  checkProof(proofOf(secret, 'acceptor', parts), challenge.proof);
  side.send(LINK_KINDS.proof, proofOf(secret, 'dialler', parts));
  yield* receive('welcome');
  return { ...challenge, purpose };
}

/** `declared` gets the hello before it is proved, and `admit` afterwards. */
export function* acceptSteps(
  side: HandshakeSide,
  declared: (hello: Hello) => void,
  admit: (hello: Hello) => void,
): HandshakeSteps<Hello> {
  const { identity, secret, nonce } = side;
  const hello = decode(HELLO, yield* receive('hello'));
  declared(hello);
  checkIdentity(identity, hello, 0, hello.purpose);
  const parts = { hello, acceptor: identity, nonce };
  side.send(LINK_KINDS.challenge, encode(CHALLENGE, { ...identity, nonce, proof: proofOf(secret, 'acceptor', parts) }));
  checkProof(proofOf(secret, 'dialler', parts), yield* receive('proof'));
  admit(hello);
  side.send(LINK_KINDS.welcome, new Uint8Array(0));
  return hello;
}

function* receive(expected: 'hello' | 'challenge' | 'proof' | 'welcome'): HandshakeSteps<Buffer> {
  const { kind, payload } = yield;
  // Only the sender of a welcome has already proved that it knows the secret.
  if (kind === LINK_KINDS.refusal) throw toldRefusal(payload, expected === 'welcome');
  if (kind !== LINK_KINDS[expected]) throw malformed(`kind ${kind} instead of a ${expected}`);
  return payload;
}

function checkProof(expected: Uint8Array, given: Uint8Array): void {
  if (!isProofValid(expected, given)) throw refused('its proof is wrong', REFUSALS.secret);
}

function checkIdentity(identity: Identity, other: Identity, expectedNode: number, purpose: Purpose): void {
  if (purpose === PURPOSES.join) return;
  if (other.clusterId !== identity.clusterId) {
    throw refused('its cluster id differs', REFUSALS.cluster);
  }
  if (other.node === identity.node) throw refused('it has the same number', REFUSALS.sameNode);
  if (expectedNode !== 0 && other.node !== expectedNode) {
    throw refused(`node ${other.node} answered`, REFUSALS.wrongNode);
  }
}
