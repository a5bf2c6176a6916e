import type { LogEvent } from './log-events.js';

/**
 * Structured log. It has one line for each event that matters to an operator, and none for single jobs. `detail` is appended
 * to the message of the event after a colon.
 */
export interface Log {
  debug(event: LogEvent, fields?: object, detail?: string): void;
  info(event: LogEvent, fields?: object, detail?: string): void;
  warn(event: LogEvent, fields?: object, detail?: string): void;
  error(event: LogEvent, fields?: object, detail?: string): void;
}

/** Log that discards every event. */
export const SILENT_LOG: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
