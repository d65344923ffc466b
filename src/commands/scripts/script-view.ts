/**
 * The view for the commands of a script: that of the request, except that no command waits, and that the script chooses
 * the protocol. One instance serves all scripts of a partition, one after the other.
 */
import type { Timestamp } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import type { ErrorReply, Protocol, Reply } from '../../resp/reply.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Namespace, Value } from '../../values/value.ts';
import type { Args } from '../framework/args.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { EncodingLimits } from '../framework/encoding-limits.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import type { Publication } from '../framework/publication.ts';
import type { KeyObject, PastView, Savepoint, ScanPage, ScanRequest, View, WantedElements } from '../framework/view.ts';

const DETACHED = new Error('a script uses its view after its end');

export class ScriptView implements View {
  /** The protocol that the script chose with redis.setresp. */
  protocol: Protocol = 2;
  /** A command that would block replies as if it had timed out. */
  readonly mayWait = false;
  /** A script pauses between its commands, not within one. */
  readonly mayPause = false;
  readonly isPauseDue = false;
  #inner: View | null = null;

  attach(view: View): void {
    this.#inner = view;
    this.protocol = 2;
  }

  detach(): void {
    this.#inner = null;
  }

  get #view(): View {
    if (this.#inner === null) throw DETACHED;
    return this.#inner;
  }

  get nowMs(): number {
    return this.#view.nowMs;
  }

  nowOf(namespace: Namespace, key: string): number {
    return this.#view.nowOf(namespace, key);
  }

  endedUntil(namespace: Namespace, key: string): number {
    return this.#view.endedUntil(namespace, key);
  }

  get ephemeral(): View['ephemeral'] {
    return this.#view.ephemeral;
  }

  get disks(): View['disks'] {
    return this.#view.disks;
  }

  get wallMs(): number {
    return this.#view.wallMs;
  }

  wallAheadOf(namespace: Namespace, key: string): number {
    return this.#view.wallAheadOf(namespace, key);
  }

  get timestamp(): Timestamp {
    return this.#view.timestamp;
  }

  get revision(): Timestamp {
    return this.#view.revision;
  }

  get past(): PastView {
    return this.#view.past;
  }

  version(namespace: Namespace, key: string): Timestamp {
    return this.#view.version(namespace, key);
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    return this.#view.isUnchanged(namespace, key, version);
  }

  get encodingLimits(): EncodingLimits {
    return this.#view.encodingLimits;
  }

  get random(): Random {
    return this.#view.random;
  }

  get countsLookups(): boolean {
    return this.#view.countsLookups;
  }

  set countsLookups(counts: boolean) {
    this.#view.countsLookups = counts;
  }

  /** Scripts run no scripts. */
  readonly script = null;

  get waits(): number {
    return this.#view.waits;
  }

  get remembered(): string {
    return this.#view.remembered;
  }

  get firstRunMs(): number {
    return this.#view.firstRunMs;
  }

  find(namespace: Namespace, name: string): KeyObject | undefined {
    return this.#view.find(namespace, name);
  }

  touch(namespace: Namespace, name: string, secondsAgo?: number): boolean {
    return this.#view.touch(namespace, name, secondsAgo);
  }

  expect(keys: Parameters<View['expect']>[0]): void {
    this.#view.expect(keys);
  }

  peek(namespace: Namespace, name: string): KeyObject | undefined {
    return this.#view.peek(namespace, name);
  }

  put(namespace: Namespace, name: string, value: Value, expiresAtMs: number, forgetsPast?: boolean): void {
    this.#view.put(namespace, name, value, expiresAtMs, forgetsPast);
  }

  remove(namespace: Namespace, name: string): boolean {
    return this.#view.remove(namespace, name);
  }

  element(namespace: Namespace, name: string, element: string): string | undefined {
    return this.#view.element(namespace, name, element);
  }

  allElements(namespace: Namespace, name: string, wanted?: WantedElements): LargeCollection {
    return this.#view.allElements(namespace, name, wanted);
  }

  setElement(namespace: Namespace, name: string, element: string, payload: string | undefined): LargeCollection {
    return this.#view.setElement(namespace, name, element, payload);
  }

  setElementState(namespace: Namespace, name: string, state: string): LargeCollection {
    return this.#view.setElementState(namespace, name, state);
  }

  run(command: DataCommand, args: Args): Reply {
    return this.#view.run(command, args, this);
  }

  beforeAllKeys(): void {
    this.#view.beforeAllKeys();
  }

  randomKey(namespace: Namespace): string | undefined {
    this.beforeAllKeys();
    return this.#view.randomKey(namespace);
  }

  keyCount(namespace: Namespace): number {
    this.beforeAllKeys();
    return this.#view.keyCount(namespace);
  }

  expiring(database: Namespace): { readonly count: number; readonly averageTtlMs: number } {
    this.beforeAllKeys();
    return this.#view.expiring(database);
  }

  scan(request: ScanRequest): ScanPage {
    this.beforeAllKeys();
    return this.#view.scan(request);
  }

  flush(namespace: Namespace | 'all'): void {
    this.beforeAllKeys();
    this.#view.flush(namespace);
  }

  namespaceOf(database: number): Namespace {
    return this.#view.namespaceOf(database);
  }

  databaseOf(namespace: Namespace): number {
    return this.#view.databaseOf(namespace);
  }

  swap(first: number, second: number): void {
    this.beforeAllKeys();
    this.#view.swap(first, second);
  }

  savepoint(): Savepoint {
    return this.#view.savepoint();
  }

  rollback(savepoint: Savepoint): void {
    this.#view.rollback(savepoint);
  }

  publish(publication: Publication): void {
    this.#view.publish(publication);
  }

  notify(event: KeyEventName, namespace: Namespace, name: string): void {
    this.#view.notify(event, namespace, name);
  }

  abort(reply: ErrorReply): never {
    return this.#view.abort(reply);
  }

  waitFor(namespace: Namespace, name: string, deadlineMs: number): never {
    return this.#view.waitFor(namespace, name, deadlineMs);
  }

  waitForAny(keys: Parameters<View['waitForAny']>[0], type: CollectionType | null, deadlineMs: number): never {
    return this.#view.waitForAny(keys, type, deadlineMs);
  }

  waiterCount(namespace: Namespace, name: string): number {
    return this.#view.waiterCount(namespace, name);
  }
}
