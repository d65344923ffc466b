/** Counts the data commands of one client that are not answered, and bounds them. Hot path: runs once per command. */
import { ENTRY } from '../command-entry.ts';
import { COMMAND_BYTES, PENDING_BYTES_MAX, PENDING_COMMANDS_MAX } from '../limits.ts';
import { ReplyWindow } from './reply-window.ts';

interface PendingCommand {
  /** Its size on the wire. */
  readonly bytes: number;
  readonly entry: { readonly bits: number };
}

export class PendingCommands {
  count = 0;
  /** Their size on the wire. */
  bytes = 0;
  readonly window = new ReplyWindow();

  /** The memory that they take. */
  get heldBytes(): number {
    return this.bytes + this.count * COMMAND_BYTES;
  }

  /** The memory that their replies may take. */
  get expectedBytes(): number {
    return this.window.expectedBytes(this.count);
  }

  /** False if the client's next command must wait. The bounds are halved `windowShift` times while memory is short. */
  add(command: PendingCommand, windowShift: number): boolean {
    this.count++;
    this.bytes += command.bytes;
    const isWindowed = (command.entry.bits & ENTRY.longReply) !== 0;
    const countMax = isWindowed ? this.window.commandsMax >> windowShift : PENDING_COMMANDS_MAX;
    return this.count < countMax && this.bytes < PENDING_BYTES_MAX >> windowShift;
  }

  remove(command: PendingCommand, tookMs: number): void {
    this.window.took(tookMs);
    this.count--;
    this.bytes -= command.bytes;
  }

  /** True if a client that had to wait may continue. */
  isHalfAnswered(windowShift: number): boolean {
    if (this.count === 0) return true;
    return this.count * 2 < this.window.commandsMax >> windowShift && this.bytes * 2 < PENDING_BYTES_MAX >> windowShift;
  }
}
