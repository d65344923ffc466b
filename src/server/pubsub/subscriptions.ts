/** The channels and patterns that one client has subscribed to. Names have one character per byte. */
import type { Subscribed } from '../../cluster/api.ts';
import { SUBSCRIPTION_BYTES } from '../limits.ts';

export class Subscriptions implements Readonly<Record<Subscribed, ReadonlySet<string>>> {
  readonly channels = new Set<string>();
  readonly patterns = new Set<string>();
  readonly shardChannels = new Set<string>();
  #bytes = 0;

  /** False if it is there already. */
  add(of: Subscribed, name: string): boolean {
    const names = this[of];
    if (names.has(name)) return false;
    names.add(name);
    this.#bytes += name.length + SUBSCRIPTION_BYTES;
    return true;
  }

  delete(of: Subscribed, name: string): boolean {
    if (!this[of].delete(name)) return false;
    this.#bytes -= name.length + SUBSCRIPTION_BYTES;
    return true;
  }

  get count(): number {
    return this.channels.size + this.patterns.size + this.shardChannels.size;
  }

  /** The number in the replies to the SUBSCRIBE commands: shard channels are counted separately. */
  countWith(of: Subscribed): number {
    return of === 'shardChannels' ? this.shardChannels.size : this.channels.size + this.patterns.size;
  }

  /** Memory that they hold. */
  get memoryBytes(): number {
    return this.#bytes;
  }
}
