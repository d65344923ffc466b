/**
 * kahuna-cli on a terminal: a prompt with the server's address, history, hints and completion. Ctrl-C ends the running
 * command, or clears the line, or exits if the line is empty, with a warning first if a transaction is open. Ctrl-D
 * exits.
 */
import { clearLine, createInterface, cursorTo, type Interface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { rethrowIfBug } from '../base/assert.ts';
import { splitQuotedWords } from '../base/quoted-words.ts';
import { latin1 } from './cli-connection.ts';
import { CommandDocs } from './cli-docs.ts';
import { showHints } from './cli-hints.ts';
import { keepInHistory, readHistory } from './cli-history.ts';
import { isQuitKey } from './cli-keys.ts';
import type { CliOptions } from './cli-options.ts';
import { OUTCOME, type Output } from './cli-outcome.ts';
import { CommandRunner } from './cli-runner.ts';

const OWN_COMMANDS = ['STATUS', 'HELP', 'EXIT'];

export interface Terminal {
  readonly input: Readable;
  /** For the prompt and the user's input. */
  readonly screen: Writable;
  readonly out: Writable;
  readonly err: Writable;
}

const OWN_TERMINAL: Terminal = {
  input: process.stdin,
  screen: process.stdout.isTTY ? process.stdout : process.stderr,
  out: process.stdout,
  err: process.stderr,
};

/** Resolves with the exit code of the program. */
export function converse(options: CliOptions, terminal = OWN_TERMINAL): Promise<number> {
  return new Conversation(options, terminal).run();
}

class Conversation {
  readonly #lines: Interface;
  readonly #runner: CommandRunner;
  readonly #terminal: Terminal;
  readonly #signalListenerCount = process.listenerCount('SIGINT');
  #isBusy = true;
  #isClosed = false;
  /** Ctrl-C ended the last command, and perhaps its connection. */
  #isInterrupted = false;
  /** Lines that are entered, and wait for their turn. */
  #waitingCount = 0;
  /** Since the last line, Ctrl-C was answered with a warning about the open transaction. */
  #isWarned = false;
  /** Requested once per line, so that a server that refuses is not asked at every keystroke. */
  #docs: Promise<CommandDocs> | null = null;

  constructor(options: CliOptions, terminal: Terminal) {
    this.#terminal = terminal;
    const warn = (text: string): void => {
      this.#say(() => terminal.err.write(`kahuna-cli: ${text}\n`));
    };
    const output: Output = {
      print: (bytes) => {
        this.#say(() => terminal.out.write(Buffer.from(bytes, 'latin1')));
      },
      warn,
      onQuitKey: (quit) => this.#onQuitKey(quit),
    };
    this.#runner = new CommandRunner(options, output, { isInteractive: true });
    this.#lines = createInterface({
      input: terminal.input,
      output: terminal.screen,
      terminal: true,
      crlfDelay: Number.POSITIVE_INFINITY,
      ...readHistory(),
      completer: (line: string, done: (error: null, found: [string[], string]) => void) => {
        void this.#complete(line).then((found) => done(null, found));
      },
    });
    showHints(this.#lines, terminal, {
      isWanted: () => !this.#isBusy && !this.#isClosed,
      of: (line) => this.#hint(line),
    });
  }

  async run(): Promise<number> {
    // Created first, so that it keeps input from the time of connecting.
    const typed = this.#lines[Symbol.asyncIterator]();
    this.#lines.on('line', () => this.#waitingCount++);
    this.#lines.on('SIGINT', () => {
      this.#interrupted();
    });
    this.#lines.on('close', () => {
      this.#isClosed = true;
      if (this.#isBusy) this.#runner.close();
      else this.#terminal.screen.write('\n');
    });
    if ((await this.#runner.connect()) === OUTCOME.loginRefused) {
      this.#lines.close();
      return OUTCOME.loginRefused;
    }
    this.#ready();
    for await (const line of typed) {
      this.#waitingCount--;
      keepInHistory(line);
      this.#isBusy = true;
      const words = splitQuotedWords(latin1(line));
      if (/^(exit|quit)$/i.test(words?.[0] ?? '')) break;
      if (words === null) this.#terminal.err.write('kahuna-cli: unbalanced quotes\n');
      else if (words.length > 0) await this.#runLine(words, typed);
      if (this.#isClosed) break;
      this.#ready();
    }
    this.#lines.close();
    this.#runner.close();
    return OUTCOME.done;
  }

  async #runLine(words: readonly string[], typed: AsyncIterator<string>): Promise<void> {
    const { address } = this.#runner;
    const outcome = await this.#runner.run(words);
    if (this.#isClosed) return;
    if (this.#isInterrupted) await this.#runner.connect();
    const isLost = outcome === OUTCOME.disconnected || !this.#runner.isConnected;
    if (isLost || this.#isInterrupted || this.#runner.address !== address) await this.#dropWaiting(typed);
    this.#isInterrupted = false;
  }

  /** These lines were meant for the previous node, or may depend on a command that was lost, such as SELECT. */
  async #dropWaiting(typed: AsyncIterator<string>): Promise<void> {
    let count = 0;
    for (; this.#waitingCount > 0; this.#waitingCount--, count++) {
      this.#runner.drop(splitQuotedWords(latin1(String((await typed.next()).value))) ?? []);
      // The terminal may hold more of a long paste.
      await nextIteration();
    }
    if (count === 0) return;
    const lines = count === 1 ? '1 line that was' : `${count} lines that were`;
    this.#terminal.err.write(`kahuna-cli: dropped ${lines} typed ahead\n`);
  }

  /** Without a server, only the sub-commands are known. */
  #serverDocs(): Promise<CommandDocs> {
    this.#docs ??= this.#runner.docs().catch((error: unknown) => {
      rethrowIfBug(error);
      return new CommandDocs([]);
    });
    return this.#docs;
  }

  async #complete(line: string): Promise<[string[], string]> {
    const [found, last] = (await this.#serverDocs()).complete(line, OWN_COMMANDS);
    const own = this.#runner.subCommands.complete(line.replace(/^\s*(help\s+)?/i, '').split(/\s+/));
    return [[...new Set([...found, ...own.map((word) => `${word} `)])].sort(), last];
  }

  async #hint(line: string): Promise<string> {
    const words = splitQuotedWords(latin1(line));
    if (words === null) return '';
    return this.#runner.subCommands.hint(words) ?? (await this.#serverDocs()).hint(words);
  }

  #ready(): void {
    this.#docs = null;
    this.#isBusy = false;
    this.#isWarned = false;
    this.#lines.setPrompt(this.#runner.prompt);
    this.#lines.prompt();
  }

  /** Prints above the line that the user is typing. */
  #say(write: () => void): void {
    if (this.#isBusy || this.#isClosed) {
      write();
      return;
    }
    clearLine(this.#terminal.screen, 0);
    cursorTo(this.#terminal.screen, 0);
    write();
    this.#lines.setPrompt(this.#runner.prompt);
    this.#lines.prompt(true);
  }

  #onQuitKey(quit: () => void): () => void {
    const pressed = (key: string | undefined): void => {
      if (isQuitKey(key)) quit();
    };
    this.#terminal.input.on('keypress', pressed);
    return () => {
      this.#terminal.input.off('keypress', pressed);
      // readline has taken the keys for the beginning of the next line.
      this.#lines.setPrompt('');
      if (!this.#isClosed) this.#lines.write(null, { ctrl: true, name: 'u' });
    };
  }

  #leaveUnlessInTransaction(): void {
    const ends = this.#runner.transactionEnds;
    if (ends === null || this.#isWarned) {
      this.#lines.close();
      return;
    }
    this.#isWarned = true;
    const advice = `end it with ${ends.join(' or ')}, or press Ctrl-C again to discard it and exit`;
    this.#say(() => this.#terminal.err.write(`kahuna-cli: a transaction is open; ${advice}\n`));
  }

  #interrupted(): void {
    if (process.listenerCount('SIGINT') > this.#signalListenerCount) {
      // A sub-command waits for the signal to finish cleanly, and a terminal in raw mode sends none.
      process.emit('SIGINT', 'SIGINT');
    } else if (this.#isBusy) {
      if (!this.#runner.isConnected) process.exit(INTERRUPTED_EXIT_CODE);
      this.#isInterrupted = true;
      this.#runner.interrupt();
    } else if (this.#lines.line === '') {
      this.#leaveUnlessInTransaction();
    } else {
      this.#lines.write(null, { ctrl: true, name: 'e' });
      this.#terminal.screen.write('^C\n');
      this.#lines.write(null, { ctrl: true, name: 'u' });
      this.#lines.prompt();
    }
  }
}

/** The exit code that a shell reports for SIGINT. */
const INTERRUPTED_EXIT_CODE = 130;
