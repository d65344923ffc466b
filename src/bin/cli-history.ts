/** The history of the prompt, stored in ~/.kahunacli_history (or KAHUNACLI_HISTFILE; empty = not stored). */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { rethrowIfBug } from '../base/assert.ts';

const LINES_MAX = 1_000;
/** A file with more lines is cut to the newest ones. */
const FILE_LINES_MAX = 10_000;
/** Lines that may contain a password are not stored. */
const SECRET = /\b(?:auth|hello|acl|config\s+set)\b|:\/\/\S*@|\s-(?:a\b|-\S*(?:pass|secret))/i;

/** For readline: the newest line first. */
export function readHistory(): { readonly history: string[]; readonly historySize: number } {
  try {
    const lines = readFileSync(historyPath(), 'utf8').split('\n').filter(Boolean);
    if (lines.length > FILE_LINES_MAX) {
      writeFileSync(historyPath(), `${lines.slice(-LINES_MAX).join('\n')}\n`, { mode: 0o600 });
    }
    return { history: lines.slice(-LINES_MAX).reverse(), historySize: LINES_MAX };
  } catch (error) {
    rethrowIfBug(error);
    // The file does not exist yet, or cannot be read: the prompt works without it.
    return { history: [], historySize: LINES_MAX };
  }
}

export function keepInHistory(line: string): void {
  if (line.trim() === '' || SECRET.test(line)) return;
  try {
    appendFileSync(historyPath(), `${line}\n`, { mode: 0o600 });
  } catch (error) {
    rethrowIfBug(error);
    // If the file cannot be written, only the history is lost.
  }
}

function historyPath(): string {
  return process.env['KAHUNACLI_HISTFILE'] ?? join(homedir(), '.kahunacli_history');
}
