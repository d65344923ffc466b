/**
 * The view for the commands of a script: that of the request, except that no command waits, and that the script chooses the
 * protocol. One instance serves all scripts of a partition, one after the other.
 */
import type { Timestamp } from '../base/ids.ts';
import type { Random } from '../base/platform.ts';
import type { ErrorReply, Protocol, Reply } from '../resp/reply.ts';
import type { LargeCollection } from '../values/collections/large.ts';
import type { CollectionType } from '../values/collections/types.ts';
import type { Space, Value } from '../values/value.ts';
import type { Args } from './args.ts';
import type { DataCommand } from './define.ts';
import type { EncodingLimits } from './encoding-limits.ts';
import type { KeyEventName } from './key-events.ts';
import type { Publication } from './publication.ts';
import type { KeyObject, PastView, Savepoint, ScanPage, ScanRequest, View, WantedElements } from './view.ts';

const DETACHED = new Error('a script uses its view after its end');

export class ScriptView implements View {
  /** The protocol that the script chose with redis.setresp. */
  protocol: Protocol = 2;
  /** A command that would wait answers as if its time were over. */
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

  nowOf(space: Space, key: string): number {
    return this.#view.nowOf(space, key);
  }

  endedUntil(space: Space, key: string): number {
    return this.#view.endedUntil(space, key);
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

  wallAheadOf(space: Space, key: string): number {
    return this.#view.wallAheadOf(space, key);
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

  version(space: Space, key: string): Timestamp {
    return this.#view.version(space, key);
  }

  isUnchanged(space: Space, key: string, version: Timestamp): boolean {
    return this.#view.isUnchanged(space, key, version);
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

  find(space: Space, name: string): KeyObject | undefined {
    return this.#view.find(space, name);
  }

  touch(space: Space, name: string, secondsAgo?: number): boolean {
    return this.#view.touch(space, name, secondsAgo);
  }

  expect(keys: Parameters<View['expect']>[0]): void {
    this.#view.expect(keys);
  }

  peek(space: Space, name: string): KeyObject | undefined {
    return this.#view.peek(space, name);
  }

  put(space: Space, name: string, value: Value, expiresAtMs: number, forgetsPast?: boolean): void {
    this.#view.put(space, name, value, expiresAtMs, forgetsPast);
  }

  remove(space: Space, name: string): boolean {
    return this.#view.remove(space, name);
  }

  element(space: Space, name: string, element: string): string | undefined {
    return this.#view.element(space, name, element);
  }

  allElements(space: Space, name: string, wanted?: WantedElements): LargeCollection {
    return this.#view.allElements(space, name, wanted);
  }

  setElement(space: Space, name: string, element: string, payload: string | undefined): LargeCollection {
    return this.#view.setElement(space, name, element, payload);
  }

  setElementState(space: Space, name: string, state: string): LargeCollection {
    return this.#view.setElementState(space, name, state);
  }

  run(command: DataCommand, args: Args): Reply {
    return this.#view.run(command, args, this);
  }

  beforeAllKeys(): void {
    this.#view.beforeAllKeys();
  }

  randomKey(space: Space): string | undefined {
    this.beforeAllKeys();
    return this.#view.randomKey(space);
  }

  keyCount(space: Space): number {
    this.beforeAllKeys();
    return this.#view.keyCount(space);
  }

  expiring(database: Space): { readonly count: number; readonly averageTtlMs: number } {
    this.beforeAllKeys();
    return this.#view.expiring(database);
  }

  scan(request: ScanRequest): ScanPage {
    this.beforeAllKeys();
    return this.#view.scan(request);
  }

  flush(space: Space | 'all'): void {
    this.beforeAllKeys();
    this.#view.flush(space);
  }

  spaceOf(database: number): Space {
    return this.#view.spaceOf(database);
  }

  databaseOf(space: Space): number {
    return this.#view.databaseOf(space);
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

  notify(event: KeyEventName, space: Space, name: string): void {
    this.#view.notify(event, space, name);
  }

  abort(reply: ErrorReply): never {
    return this.#view.abort(reply);
  }

  waitFor(space: Space, name: string, deadlineMs: number): never {
    return this.#view.waitFor(space, name, deadlineMs);
  }

  waitForAny(keys: Parameters<View['waitForAny']>[0], type: CollectionType | null, deadlineMs: number): never {
    return this.#view.waitForAny(keys, type, deadlineMs);
  }

  waiterCount(space: Space, name: string): number {
    return this.#view.waiterCount(space, name);
  }
}
