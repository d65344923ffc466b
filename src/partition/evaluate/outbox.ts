/**
 * The messages that an evaluation has published, and the events of its changes. They are sent after the commit, and are
 * discarded if the evaluation is undone.
 */
import type { KeyEvent, KeyEventName } from '../../commands/framework/key-events.ts';
import { type Announcement, isKeyEvent, isScriptReads } from '../../commands/framework/publication.ts';
import { changesTooLarge } from '../../resp/errors.ts';
import { CHANGES_BYTES_MAX } from '../limits.ts';
import { RequestAborted } from './evaluation-interrupts.ts';

/** Memory of a message besides its bytes. */
const MESSAGE_BYTES = 128;
/** The same for an event. It is less than a change takes, so a request reaches the limit on changes first. */
const EVENT_BYTES = 24;

export class Outbox {
  #publications: Announcement[] = [];
  #bytes = 0;

  get publications(): readonly Announcement[] {
    return this.#publications;
  }

  get count(): number {
    return this.#publications.length;
  }

  /** Copies the message. Throws RequestAborted if the request publishes more than it may change. */
  add(announcement: Announcement): void {
    if (isKeyEvent(announcement)) {
      this.addEvent(announcement);
      return;
    }
    if (isScriptReads(announcement)) {
      this.#take((announcement.keys ?? []).reduce((sum, key) => sum + key.length + EVENT_BYTES, MESSAGE_BYTES));
      this.#publications.push(announcement);
      return;
    }
    const { channel, payload, isSharded } = announcement;
    this.#take(channel.length + payload.length + MESSAGE_BYTES);
    this.#publications.push({ channel: Buffer.from(channel), payload: Buffer.from(payload), isSharded });
  }

  /** As `add`, for an event. */
  addEvent(event: KeyEvent): void {
    this.#take(event.key.length + EVENT_BYTES);
    this.#publications.push(event);
  }

  #take(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > CHANGES_BYTES_MAX) throw new RequestAborted(changesTooLarge(CHANGES_BYTES_MAX));
  }

  /** Discards the messages after the first `count`. */
  truncate(count: number): void {
    if (this.#publications.length > count) this.#publications.length = count;
  }

  discardEvents(name: KeyEventName): void {
    this.#publications = this.#publications.filter((one) => !isKeyEvent(one) || one.name !== name);
  }

  clear(): void {
    if (this.#bytes !== 0) this.takeAll();
  }

  /** Returns all messages, which belong to the caller. */
  takeAll(): readonly Announcement[] {
    const taken = this.#publications;
    this.#publications = [];
    this.#bytes = 0;
    return taken;
  }
}
