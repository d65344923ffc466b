/**
 * The window bounds a client's pending commands whose replies may be long. The size of a reply is unknown until it
 * arrives, and a request of thirty bytes may ask for a megabyte. So the window starts small; short replies widen it
 * within some rounds, and long replies narrow it until the expected replies fit into WINDOW_REPLY_BYTES. Writes other
 * than scripts have short replies and need no window.
 *
 * Each pending command also waits for those before it, while its deadline comes closer. So slow replies narrow the
 * window as well: otherwise the last scripts of a long pipeline would be refused although every one is quick.
 * Admission control does not prevent that, because it always admits enough requests for many clients.
 */
import {
  PENDING_COMMANDS_MAX,
  QUICK_REPLY_MS,
  SHORT_REPLY_BYTES,
  WINDOW_COMMANDS_FIRST,
  WINDOW_REPLY_BYTES,
} from '../limits.ts';

/** Only short replies open the window this far. */
const PROVEN_COMMANDS = 1024;

export class ReplyWindow {
  #commandsMax = WINDOW_COMMANDS_FIRST;
  /** This many commands can be answered in good time. */
  #quickMax = WINDOW_COMMANDS_FIRST;

  get commandsMax(): number {
    return Math.min(this.#commandsMax, this.#quickMax);
  }

  /** A reply came after this time, in ms. */
  took(ms: number): void {
    if (ms > QUICK_REPLY_MS) this.#quickMax = Math.max(WINDOW_COMMANDS_FIRST, this.#quickMax - 1);
    else if (this.#quickMax < PENDING_COMMANDS_MAX) this.#quickMax += 4;
  }

  /** `count` replies took `bytes` together. */
  answered(count: number, bytes: number): void {
    if (bytes > count * SHORT_REPLY_BYTES) {
      this.#commandsMax = Math.max(1, Math.min(this.#commandsMax, Math.floor((WINDOW_REPLY_BYTES * count) / bytes)));
    } else if (this.#commandsMax < PENDING_COMMANDS_MAX) {
      this.#commandsMax = Math.min(PENDING_COMMANDS_MAX, this.#commandsMax + 4 * count);
    }
  }

  /** Bytes that the replies to `count` pending commands may take; 0 if the client's replies have been short. */
  expectedBytes(count: number): number {
    return this.#commandsMax >= PROVEN_COMMANDS ? 0 : (count * WINDOW_REPLY_BYTES) / this.#commandsMax;
  }
}
