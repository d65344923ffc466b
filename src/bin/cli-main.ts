/** The command-line client: runs one command, the commands from a pipe, or an interactive prompt. */
import { existsSync, readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../base/errors.ts';
import { splitQuotedWords } from '../base/quoted-words.ts';
import { readVersion } from '../node/version.ts';
import { latin1 } from './cli-connection.ts';
import { onQuitKey } from './cli-keys.ts';
import { type CliOptions, DEFAULT_OPTIONS, readCliOptions } from './cli-options.ts';
import { OUTCOME, type Output } from './cli-outcome.ts';
import { converse } from './cli-prompt.ts';
import { CommandRunner } from './cli-runner.ts';
import { readTlsOptions } from './cli-tls.ts';

const LINUX_ARGUMENTS = '/proc/self/cmdline';
/** Byte-order marks, with which editors on Windows begin a file. */
const UTF8_MARK = /^\xef\xbb\xbf/;
const UTF16_MARK = /^(\xff\xfe|\xfe\xff)/;

const OUTPUT: Output = {
  print: (bytes) => process.stdout.write(Buffer.from(bytes, 'latin1')),
  warn: (text) => process.stderr.write(`kahuna-cli: ${text}\n`),
  onQuitKey,
};

async function main(): Promise<number> {
  const request = readRequest();
  if (request === null) return OUTCOME.usage;
  if (request.kind === 'help') return new CommandRunner(DEFAULT_OPTIONS, OUTPUT).run(['help']);
  if (request.kind === 'version') process.stdout.write(`kahuna-cli ${readVersion()}\n`);
  if (request.kind !== 'run') return OUTCOME.done;
  const { options } = request;
  const argv = bytesOf(options.command);
  // Other users of the machine can see a process's arguments, which may include a password, until its title is changed.
  process.title = 'kahuna-cli';
  if (options.command.length > 0) return runOnce(options, argv);
  return process.stdin.isTTY ? converse(options) : runPipe(options);
}

function readRequest(): ReturnType<typeof readCliOptions> | null {
  try {
    const request = readCliOptions(process.argv.slice(2), process.env);
    // A file that cannot be used is a wrong option, not a failed connection.
    if (request.kind === 'run' && request.options.tls) readTlsOptions(request.options.tls, request.options.host);
    return request;
  } catch (error) {
    process.stderr.write(`kahuna-cli: ${messageOf(error)}\nkahuna-cli --help lists the options.\n`);
    return null;
  }
}

/**
 * The arguments with their original bytes, one character per byte. Node.js decodes them as UTF-8 and replaces invalid
 * bytes by U+FFFD; Linux still provides the original bytes.
 */
function bytesOf(command: readonly string[]): string[] {
  if (command.some((word) => word.includes('\ufffd')) && existsSync(LINUX_ARGUMENTS)) {
    return readFileSync(LINUX_ARGUMENTS, 'latin1').split('\0').slice(0, -1).slice(-command.length);
  }
  return command.map(latin1);
}

/** Runs the command from the command line as often as requested; resolves with the exit code of the last run. */
async function runOnce(options: CliOptions, argv: string[]): Promise<number> {
  const { repeat, intervalMs, isLastFromInput } = options;
  const runner = new CommandRunner(options, OUTPUT);
  if (isLastFromInput && process.stdin.isTTY) OUTPUT.warn('type the last argument, and end it with Ctrl-D');
  if (isLastFromInput) argv.push((await buffer(process.stdin)).toString('latin1'));
  let code: number = OUTCOME.done;
  for (let i = 0; i < repeat; i++) {
    if (i > 0 && intervalMs > 0) await pause(intervalMs);
    code = await runner.run(argv);
    if (code === OUTCOME.loginRefused || code === OUTCOME.usage) break;
  }
  runner.close();
  return code;
}

/** Runs the lines from standard input until it ends; resolves with the worst exit code. */
async function runPipe(options: CliOptions): Promise<number> {
  const runner = new CommandRunner(options, OUTPUT);
  let worst: number = OUTCOME.done;
  let isFirst = true;
  let isLoginMissing = false;
  for await (const line of inputLines()) {
    if (isFirst && UTF16_MARK.test(line)) {
      OUTPUT.warn('the input is in UTF-16: save it as UTF-8');
      return OUTCOME.usage;
    }
    const words = splitQuotedWords(isFirst ? line.replace(UTF8_MARK, '') : line);
    isFirst = false;
    if (/^(exit|quit)$/i.test(words?.[0] ?? '')) break;
    if (words === null) {
      OUTPUT.warn('unbalanced quotes');
      worst = Math.max(worst, OUTCOME.error);
      continue;
    }
    if (words.length === 0) continue;
    // The remaining commands were meant for the lost connection, perhaps for an open transaction on it.
    if (runner.isLost) {
      OUTPUT.warn('the server closed the connection');
      worst = OUTCOME.disconnected;
      break;
    }
    const code = await runner.run(words);
    // A later line may still log in, and then this was an ordinary error reply.
    const mayLogIn = code === OUTCOME.loginRefused && runner.isConnected;
    if (mayLogIn) isLoginMissing = true;
    else if (code === OUTCOME.done && /^(auth|hello)$/i.test(words[0] ?? '')) isLoginMissing = false;
    worst = Math.max(worst, mayLogIn ? OUTCOME.error : code);
    if (worst >= OUTCOME.disconnected) break;
  }
  runner.close();
  return isLoginMissing && worst === OUTCOME.error ? OUTCOME.loginRefused : worst;
}

/** One character per byte, because values may be binary. */
async function* inputLines(): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of process.stdin.setEncoding('latin1') as AsyncIterable<string>) {
    const [first = '', ...others] = chunk.split('\n');
    rest += first;
    for (const next of others) {
      yield rest;
      rest = next;
    }
  }
  if (rest !== '') yield rest;
}

// It is not an error if the reader stops early (kahuna-cli keys '*' | head).
process.stdout.on('error', () => process.exit(0));
process.exitCode = await main();
