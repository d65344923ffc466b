/** Logs through pino, synchronously, so that the last lines before an exit are written. */
import { pino, type Logger as Pino } from 'pino';
import { messageOf } from '../../base/errors.ts';
import type { LogFields, Logger } from '../../base/log.ts';
import { LogFile } from './log-file.ts';
import { lineForPeople } from './log-lines.ts';
import { LogOutput } from './log-output.ts';

/** Redis's names of levels, as in `loglevel`. */
const LEVELS: ReadonlyMap<string, string> = new Map([
  ['debug', 'debug'],
  ['verbose', 'debug'],
  ['notice', 'info'],
  ['warning', 'warn'],
  ['nothing', 'silent'],
]);

function levelOf(name: string): string {
  return LEVELS.get(name) ?? 'info';
}

class PinoLogger implements Logger {
  protected readonly pino: Pino;

  constructor(base: Pino) {
    this.pino = base;
  }

  debug(event: string, fields: LogFields = {}): void {
    this.pino.debug(fields, event);
  }

  info(event: string, fields: LogFields = {}): void {
    this.pino.info(fields, event);
  }

  warn(event: string, fields: LogFields = {}): void {
    this.pino.warn(fields, event);
  }

  error(event: string, fields: LogFields = {}): void {
    this.pino.error(fields, event);
  }

  child(fields: LogFields): Logger {
    return new PinoLogger(this.pino.child(fields));
  }
}

/** For internal events: on a terminal they matter only when someone looks for a problem, so `info` becomes `debug`. */
class InternalsLogger extends PinoLogger {
  override info(event: string, fields: LogFields = {}): void {
    this.debug(event, fields);
  }

  override child(fields: LogFields): Logger {
    return new InternalsLogger(this.pino.child(fields));
  }
}

export interface NodeLogger {
  /** For messages to the person or the supervisor that started the server. */
  readonly logger: Logger;
  /** For internal events of the node. */
  readonly internals: Logger;
  readonly setLevel: (level: string) => void;
  /** Continues in a new file if the log's file was renamed. */
  readonly reopen: () => void;
}

/** Writes to standard output: one line of JSON per event, or readable text on a terminal. */
export function createLogger(level: string, { isForPeople }: { readonly isForPeople: boolean }): NodeLogger {
  const file = new LogFile();
  const output = new LogOutput({
    writeSome: (bytes) => file.writeSome(bytes),
    onRecovered: (lost) => {
      base.warn({ lost }, 'lines of this log could not be written');
    },
  });
  const base: Pino = pino(
    {
      level: levelOf(level),
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: pino.stdSerializers.err, cause: pino.stdSerializers.err },
    },
    isForPeople ? { write: (line) => output.write(lineForPeople(line)) } : output,
  );
  return {
    logger: new PinoLogger(base),
    internals: isForPeople ? new InternalsLogger(base) : new PinoLogger(base),
    setLevel: (changed) => {
      base.level = levelOf(changed);
    },
    reopen: () => {
      try {
        file.reopen();
      } catch (error) {
        base.warn({ reason: messageOf(error) }, 'the log file cannot be reopened; the earlier one stays in use');
      }
    },
  };
}
