import { type DestinationStream, destination, pino, stdTimeFunctions } from 'pino';
import type { Log } from '../../shared/base/log.js';
import { type LogEvent, logMessage } from '../../shared/base/log-events.js';
import { printableLines } from '../../shared/common/printable.js';

export interface LoggerOptions {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  /** `json`: one JSON object per line. `text`: lines for people. */
  readonly format: 'json' | 'text';
  /** Name of the node, part of every line. */
  readonly node: string;
  /** Default: standard error, because standard output is for the results of commands. */
  readonly destination?: DestinationStream;
}

/**
 * Creates the log of a node. Lines are written synchronously, so that the last line before a crash is not lost. The caller must
 * limit the rate of repeated events.
 */
export function createLogger(options: LoggerOptions): Log {
  const out = options.destination ?? destination({ fd: 2, sync: true });
  const logger = pino(
    {
      level: options.level,
      base: { node: options.node },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    // JSON keeps its meaning, because the escape sequences are those of JSON.
    { write: (line: string) => out.write(printableLines(options.format === 'json' ? line : textLine(line))) },
  );
  const at =
    (level: LoggerOptions['level']): Log['info'] =>
    (event: LogEvent, fields?: object, detail?: string): void => {
      logger[level]({ event, ...fields }, logMessage(event, detail));
    };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

/** Fields that `textLine` does not format as `key=value`. */
const SHOWN_SEPARATELY = new Set(['time', 'level', 'node', 'msg', 'err']);

/**
 * Formats a record as `12:00:00.000 WARN  n1 connection to a peer lost event=peer.lost peer=n2`. The stack of an error follows on
 * separate lines.
 */
function textLine(line: string): string {
  const record = JSON.parse(line) as Record<string, unknown>;
  const time = String(record.time).slice(11, 23);
  const level = String(record.level).toUpperCase().padEnd(5);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are removed here.
  const message = String(record.msg ?? '').replace(/[\u0000-\u001f]/g, ' ');
  const fields = Object.entries(record)
    .filter(([key]) => !SHOWN_SEPARATELY.has(key))
    .map(([key, value]) => ` ${key}=${shown(value)}`);
  return `${time} ${level} ${shown(record.node)} ${message}${fields.join('')}${errorText(record.err)}\n`;
}

/** Formats a value: plain if that is unambiguous, otherwise as JSON, so that no value can forge a second line. */
function shown(value: unknown): string {
  return typeof value === 'string' && /^[\w.:/@+-]+$/.test(value) ? value : JSON.stringify(value);
}

function errorText(err: unknown): string {
  if (typeof err !== 'object' || err === null) return err === undefined ? '' : ` err=${shown(err)}`;
  const { message, stack } = err as { message?: unknown; stack?: unknown };
  const trace = typeof stack === 'string' ? `\n${stack.replace(/^/gm, '    ')}` : '';
  return ` err=${shown(message)}${trace}`;
}
