/**
 * Links between individual components of nodes, without a network: a message is delivered when the test says so.
 */
import { ByteWriter } from '../../src/base/bytes.ts';
import { Messenger } from '../../src/cluster/messenger.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

export interface Sent {
  readonly to: number;
  readonly kind: number;
  readonly payload: Buffer;
}

export class LinkDouble {
  readonly sent: Sent[] = [];
  readonly down = new Set<number>();
  readonly messenger: Messenger;
  #open: { readonly to: number; readonly kind: number; readonly writer: ByteWriter } | null = null;

  constructor(time = new VirtualTime()) {
    // A message counts as sent when it is written, so nothing waits for the end of the tick.
    const timers = { after: time.after.bind(time), endOfTick: () => undefined };
    this.messenger = new Messenger({ clock: time, timers }, this);
  }

  begin(to: number, kind: number): ByteWriter | null {
    if (this.down.has(to)) return null;
    const writer = new ByteWriter(32);
    this.#open = { to, kind, writer };
    return writer;
  }

  end(): void {
    if (this.#open === null) return;
    const { to, kind, writer } = this.#open;
    this.sent.push({ to, kind, payload: Buffer.from(writer.finishCopy()) });
    this.#open = null;
  }

  taken(): readonly Sent[] {
    return this.sent.splice(0);
  }

  flush(): void {
    // See the constructor.
  }

  receive(from: number, { kind, payload }: Sent): void {
    this.messenger.received(from, kind, payload);
  }
}
