import type { Log } from '../../src/shared/base/log.js';
import { type LogEvent, logMessage } from '../../src/shared/base/log-events.js';

export interface LogLine {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly event: LogEvent;
  readonly fields: Readonly<Record<string, unknown>>;
  /** Message of the event, including its detail. */
  readonly message: string;
}

/** Returns a log that passes each event to `take`. */
export function logTo(take: (line: LogLine) => void): Log {
  const at =
    (level: LogLine['level']): Log['info'] =>
    (event, fields = {}, detail) =>
      take({
        level,
        event,
        fields: fields as LogLine['fields'],
        message: logMessage(event, detail),
      });
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}
