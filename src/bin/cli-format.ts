/** Formats replies like redis-cli: with types and numbers for people, raw for programs, or as JSON. */
import { latin1Of } from '../base/latin1.ts';
import {
  BigNumberReply,
  DoubleReply,
  EncodedReply,
  ErrorReply,
  MapReply,
  NullArray,
  PushReply,
  type Reply,
  SetReply,
  Status,
  VerbatimReply,
} from '../resp/reply.ts';
import { escaped } from '../server/observe/escapes.ts';

/** Commands that reply with text for people; RESP2 does not distinguish it from other strings. */
const TEXTS: ReadonlySet<string> = new Set([
  'INFO',
  'CLIENT INFO',
  'CLIENT LIST',
  'CLUSTER INFO',
  'CLUSTER NODES',
  'LATENCY DOCTOR',
  'MEMORY DOCTOR',
]);

/** The text ends with a line end. `argv` is the command that the reply answers. */
export function formatForPeople(reply: Reply, argv: readonly string[] = []): string {
  const [name = '', subcommand = ''] = argv.map((word) => word.toUpperCase());
  const isText = reply instanceof VerbatimReply || TEXTS.has(name) || TEXTS.has(`${name} ${subcommand}`);
  if (!isText || !(typeof reply === 'string' || reply instanceof VerbatimReply)) return format(reply, '');
  const text = rawScalar(reply);
  return text.endsWith('\n') ? text : `${text}\n`;
}

/** The text ends with a line end. Bytes of strings are kept (latin1). */
export function formatRaw(reply: Reply): string {
  const items = flattened(reply);
  return items === null ? `${rawScalar(reply)}\n` : items.map(formatRaw).join('');
}

/**
 * One line of JSON with a line end; an error is `{"error": text}`. Strings are read as UTF-8 if they are valid, else
 * with one character per byte. The result has one character per byte, as in the other formats.
 */
export function formatJson(reply: Reply): string {
  return `${Buffer.from(json(reply), 'utf8').toString('latin1')}\n`;
}

function json(reply: Reply): string {
  if (typeof reply === 'number' || typeof reply === 'bigint' || typeof reply === 'boolean') return String(reply);
  if (reply === null || reply instanceof NullArray) return 'null';
  if (reply instanceof ErrorReply) return `{"error":${jsonText(reply.text)}}`;
  // JSON has no infinity and no NaN, so they are written as strings.
  if (reply instanceof DoubleReply && Number.isFinite(reply.value)) return String(reply.value);
  if (reply instanceof BigNumberReply) return reply.digits;
  if (reply instanceof MapReply) {
    return `{${reply.entries.map(([name, value]) => `${jsonText(rawScalar(name))}:${json(value)}`).join(',')}}`;
  }
  const items = flattened(reply);
  return items === null
    ? jsonText(typeof reply === 'string' ? reply : rawScalar(reply))
    : `[${items.map(json).join(',')}]`;
}

function jsonText(bytes: string): string {
  const text = Buffer.from(bytes, 'latin1').toString('utf8');
  return JSON.stringify(Buffer.from(text, 'utf8').toString('latin1') === bytes ? text : bytes);
}

/** `prefix` stands at the beginning of all lines except the first. */
function format(reply: Reply, prefix: string): string {
  if (reply instanceof MapReply) {
    if (reply.entries.length === 0) return '(empty hash)\n';
    return numbered(
      reply.entries,
      '#',
      prefix,
      ([name, value], inner) => `${format(name, inner).trimEnd()} => ${format(value, inner)}`,
    );
  }
  if (reply instanceof SetReply) {
    if (reply.items.length === 0) return '(empty set)\n';
    return numbered(reply.items, '~', prefix, format);
  }
  const items = flattened(reply);
  if (items === null) return `${scalar(reply)}\n`;
  if (items.length === 0) return '(empty array)\n';
  return numbered(items, ')', prefix, format);
}

function numbered<T>(
  items: readonly T[],
  mark: string,
  prefix: string,
  show: (item: T, prefix: string) => string,
): string {
  const width = String(items.length).length;
  const inner = prefix + ' '.repeat(width + 2);
  return items
    .map((item, i) => `${i === 0 ? '' : prefix}${String(i + 1).padStart(width)}${mark} ${show(item, inner)}`)
    .join('');
}

/** Elements of an array, or of a value that RESP2 flattens to one; null for anything else. */
function flattened(reply: Reply): readonly Reply[] | null {
  if (reply instanceof PushReply || reply instanceof SetReply) return reply.items;
  if (reply instanceof MapReply) return reply.entries.flat();
  return Array.isArray(reply) ? reply : null;
}

function scalar(reply: Reply): string {
  if (typeof reply === 'string') return `"${escaped(reply)}"`;
  if (reply instanceof Uint8Array) return `"${escaped(latin1Of(reply))}"`;
  if (typeof reply === 'number' || typeof reply === 'bigint') return `(integer) ${reply}`;
  if (typeof reply === 'boolean') return reply ? '(true)' : '(false)';
  if (reply === null || reply instanceof NullArray) return '(nil)';
  if (reply instanceof ErrorReply) return `(error) ${reply.text}`;
  if (reply instanceof DoubleReply) return `(double) ${reply.value}`;
  return rawScalar(reply);
}

function rawScalar(reply: Reply): string {
  if (reply instanceof Uint8Array) return latin1Of(reply);
  if (reply === null || reply instanceof NullArray) return '';
  if (reply instanceof Status || reply instanceof ErrorReply || reply instanceof VerbatimReply) return reply.text;
  if (reply instanceof DoubleReply) return String(reply.value);
  if (reply instanceof BigNumberReply) return reply.digits;
  if (reply instanceof EncodedReply) return latin1Of(reply.bytes);
  return typeof reply === 'object' ? '' : String(reply);
}
