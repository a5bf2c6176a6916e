import { longestUnit } from '../base/durations.js';
import type { JobState } from '../client/index.js';
import type { CliContext } from './context.js';

/** Select Graphic Rendition of ECMA-48: 31 red, 32 green, 33 yellow, 36 cyan. */
const COLOURS: { readonly [state in JobState]: number | null } = {
  scheduled: null,
  queued: null,
  running: 36,
  succeeded: 32,
  failed: 31,
  cancelled: 33,
  expired: 33,
};

/** Formats a time: relative to now on a terminal ("3 min ago"), otherwise as ISO 8601. Returns '' for undefined. */
export function timeText(context: CliContext, moment: Date | undefined, now = Date.now()): string {
  if (moment === undefined) return '';
  if (!isTerminal(context)) return moment.toISOString();
  const ms = moment.getTime() - now;
  const [unit, size] = longestUnit((size) => Math.max(Math.abs(ms), 1_000) >= size, { m: 'min' });
  const distance = `${Math.floor(Math.abs(ms) / size)} ${unit}`;
  return ms > 0 ? `in ${distance}` : `${distance} ago`;
}

export function isTerminal({ stdout }: CliContext): boolean {
  return 'isTTY' in stdout && stdout.isTTY === true;
}

/** True on a terminal, unless NO_COLOR is set (no-color.org). */
export function hasColours(context: CliContext): boolean {
  return isTerminal(context) && (context.environment.NO_COLOR ?? '') === '';
}

/** Formats the state of a job, if possible in colour. */
export function stateText(context: CliContext, state: JobState): string {
  const colour = COLOURS[state];
  const isPlain = colour === null || !hasColours(context);
  return isPlain ? state : `\u001b[${colour}m${state}\u001b[0m`;
}

/** Clears a terminal and moves the cursor to the first line (ECMA-48: CUP, ED). */
export const CLEAR = '\u001b[H\u001b[2J';
