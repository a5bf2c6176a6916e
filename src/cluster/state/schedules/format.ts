/** Formats that the commands and the pages of schedules share. */

import { crc32 } from 'node:zlib';
import { ByteWriter } from '../../../shared/base/bytes.js';
import { type Cron, EMPTY_CRON } from '../../../shared/base/time/cron.js';
import type { Timing } from '../../../shared/base/time/cron-timing.js';
import type { Zone } from '../../../shared/base/time/zone.js';
import {
  constant,
  converted,
  count,
  type Format,
  list,
  oneOf,
  optional,
  repeated,
  text,
  u32,
} from '../encoding/format.js';
import { dependent, record } from '../encoding/record-format.js';

const CRON = record(
  Object.fromEntries(Object.keys(EMPTY_CRON).map((word) => [word, u32])) as Record<keyof Cron, typeof u32>,
);

/** Contains the parsed expression besides its text, so that the state does not depend on the version of the parser. */
export const TIMING: Format<Timing | null> = optional(
  record(
    { everyMs: count, expression: text },
    dependent(
      'cron',
      ({ everyMs }: Timing) => (everyMs === 0 ? CRON : constant(null)) as Format<Cron | null>,
    ),
    {
      timeZone: text,
      gap: oneOf('policy', ['run-after', 'skip']),
      fold: oneOf('policy', ['first', 'both']),
      jitterMs: count,
      startWall: count,
      endWall: count,
      overlap: oneOf('policy', ['allow', 'skip', 'replace']),
      catchUpMax: u32,
      catchUpWindowMs: count,
    },
  ),
  null,
);

const OFFSET = converted(
  u32,
  (offset: number) => offset >>> 0,
  (stored) => stored | 0,
);

export const ZONE: Format<Zone> = record(
  { name: text, version: text, untilWall: count, changes: list(count) },
  dependent('offsets', ({ changes }: Zone) => repeated(OFFSET, changes.length + 1)),
);

const scratch = new ByteWriter(1024);

/** CRC-32 of a timing and of further values of a command. */
export function digestOf(timing: Timing | null, values: readonly number[]): number {
  scratch.reset();
  TIMING.write(scratch, timing);
  for (const value of values) scratch.f64(value);
  return crc32(scratch.view());
}
