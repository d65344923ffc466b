/** The command line of kahuna-cli, with the common options of redis-cli. */
import type { TlsFlags } from './cli-tls.ts';

const DATABASE_MAX = 15;
/** Also used for -1, which means indefinitely. */
const REPEAT_MAX = 1e9;

export interface CliOptions {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly password: string;
  /** Absent: the connection is not encrypted. */
  readonly tls?: TlsFlags;
  readonly database: number;
  readonly protocol: 2 | 3;
  /** 'auto' means 'people' on a terminal and 'raw' in a pipe; 'json' prints one line per reply. */
  readonly output: 'auto' | 'raw' | 'people' | 'json';
  readonly repeat: number;
  readonly intervalMs: number;
  /** The last argument of the command is read from standard input. */
  readonly isLastFromInput: boolean;
  /** The command to send; if empty, commands are read from standard input. */
  readonly command: readonly string[];
}

export const DEFAULT_OPTIONS: CliOptions = {
  host: '127.0.0.1',
  port: 6379,
  user: 'default',
  password: '',
  database: 0,
  protocol: 3,
  output: 'auto',
  repeat: 1,
  intervalMs: 0,
  isLastFromInput: false,
  command: [],
};

export const CLI_HELP = `kahuna-cli [options] [command [argument…]]

  -h host         server host (default: 127.0.0.1)
  -p port         server port (default: 6379)
  -a password     password (or set KAHUNA_CLI_PASSWORD in the environment)
  --user name     user name (default: default)
  -n db           database (default: 0)
  -u url          redis://user:password@host:port/db, or rediss://… for TLS
  -2, -3          use RESP2 or RESP3 (default: RESP3)
  -r count        run the command this many times (-1: until Ctrl-C)
  -i seconds      wait this long between repetitions
  -x              read the last argument from standard input
  --raw           print raw replies (the default in a pipe)
  --no-raw        print formatted replies (the default on a terminal)
  --json          print each reply as one line of JSON
  --tls           encrypt the connection
  --cacert file   certificate authorities to trust
  --cert file     client certificate
  --key file      private key of the client certificate
  --sni name      server name for TLS
  --insecure      do not verify the server's certificate
  --help          show this text
  --version       show the version

Without a command, kahuna-cli reads commands from standard input, one per line, quoted as in redis-cli.
Besides the server's commands, it accepts help [command | @group], exit, and the sub-commands below.

Exit codes:
  0    success
  1    a command returned an error, or status or doctor found a fault
  2    the connection failed or was lost
  3    the password was refused
  4    a sub-command's answer is no (the lock is taken, the key is absent)
  64   invalid options
`;

export type CliRequest = { readonly kind: 'run'; readonly options: CliOptions } | { readonly kind: 'help' | 'version' };

/** Throws an Error with the reason. */
export function readCliOptions(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): CliRequest {
  const options = {
    ...DEFAULT_OPTIONS,
    password: environment['KAHUNA_CLI_PASSWORD'] ?? environment['REDISCLI_AUTH'] ?? '',
  };
  let i = 0;
  let isTls = false;
  let tls: TlsFlags = {};
  const request = (): CliRequest => {
    checkTlsFlags(tls, isTls);
    return { kind: 'run', options: { ...options, ...(isTls ? { tls } : {}), command: argv.slice(i) } };
  };
  const value = (): string => {
    const text = argv[++i];
    if (text === undefined) throw new Error(`${argv[i - 1] ?? ''} needs a value`);
    return text;
  };
  const number = (max: number, pattern = /^\d+$/): number => {
    const option = argv[i];
    const text = value();
    const read = Number(text);
    if (!pattern.test(text) || read > max) throw new Error(`${option ?? ''} needs a number of at most ${max}`);
    return read;
  };
  for (; i < argv.length; i++) {
    switch (argv[i]) {
      case '-h':
        options.host = value();
        break;
      case '-p':
        options.port = number(65_535);
        break;
      case '-a':
      case '--pass':
        options.password = value();
        break;
      case '--user':
        options.user = value();
        break;
      case '-u': {
        const url = value();
        Object.assign(options, readUrl(url));
        isTls ||= url.startsWith('rediss:');
        break;
      }
      case '--tls':
        isTls = true;
        break;
      case '--cacert':
        tls = { ...tls, cacert: value() };
        break;
      case '--cert':
        tls = { ...tls, cert: value() };
        break;
      case '--key':
        tls = { ...tls, key: value() };
        break;
      case '--sni':
        tls = { ...tls, sni: value() };
        break;
      case '--insecure':
        tls = { ...tls, insecure: true };
        break;
      case '-n':
        options.database = number(DATABASE_MAX);
        break;
      case '-2':
        options.protocol = 2;
        break;
      case '-3':
        options.protocol = 3;
        break;
      case '-r':
        if (argv[i + 1] === '-1') {
          i++;
          options.repeat = REPEAT_MAX;
        } else {
          options.repeat = number(REPEAT_MAX);
        }
        break;
      case '-i':
        options.intervalMs = number(1e6, /^\d+(\.\d+)?$/) * 1000;
        break;
      case '-x':
        options.isLastFromInput = true;
        break;
      // Accepted without effect: any node takes any command, and errors always affect the exit code.
      case '-c':
      case '-e':
      case '--no-auth-warning':
        break;
      case '--raw':
        options.output = 'raw';
        break;
      case '--json':
        options.output = 'json';
        break;
      case '--no-raw':
        options.output = 'people';
        break;
      case '--help':
        return { kind: 'help' };
      case '--version':
        return { kind: 'version' };
      default:
        if (argv[i]?.startsWith('-') === true) throw new Error(`unknown option ${argv[i] ?? ''}`);
        return request();
    }
  }
  return request();
}

function checkTlsFlags(flags: TlsFlags, isTls: boolean): void {
  const [first] = Object.keys(flags);
  // Ignoring the flag would send the password in the clear.
  if (!isTls && first !== undefined) throw new Error(`--${first} needs --tls`);
  if ((flags.cert === undefined) !== (flags.key === undefined)) throw new Error('--cert and --key need each other');
}

type Address = Partial<Pick<CliOptions, 'host' | 'port' | 'user' | 'password' | 'database'>>;

/**
 * Parses the address like redis-cli: all parts except the scheme are optional, and a single name without a colon is the
 * password.
 */
function readUrl(text: string): Address {
  const [, login = '', host = '', port = '', database = ''] =
    /^rediss?:\/\/(?:([^@/]*)@)?(\[[^\]]*\]|[^:/@[\]]*)(?::(\d{1,5}))?(?:\/(\d{0,4}))?$/.exec(text) ??
    refuseUrl('must look like redis://user:password@host:port/db');
  if (Number(port) > 65_535 || Number(database) > DATABASE_MAX) return refuseUrl('has a port or database out of range');
  const colon = login.indexOf(':');
  return {
    ...(host === '' ? {} : { host: host.replace(/^\[|\]$/g, '') }),
    ...(port === '' ? {} : { port: Number(port) }),
    ...(database === '' ? {} : { database: Number(database) }),
    ...(colon > 0 ? { user: decoded(login.slice(0, colon)) } : {}),
    ...(login === '' ? {} : { password: decoded(login.slice(colon + 1)) }),
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return refuseUrl('has a % that no two hexadecimal digits follow');
  }
}

function refuseUrl(why: string): never {
  throw new Error(`-u: the address ${why}`);
}
