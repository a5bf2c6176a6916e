/**
 * `step.race` runs several functions and keeps the end of the first that finishes. Example: a model's answer against a stop button.
 *
 * Each function is a *racer*. Races can be nested, so a step has one racer for each race around it. The journal records the winner and
 * the steps at which the losers stopped, so a replay cannot choose another winner. It replays a loser only through the steps that had
 * ended before.
 *
 * Code outside the steps cannot be stopped: a loser runs on until its next step. A racer should therefore wait only in steps.
 */
import { EntryState, type JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';

export interface Race {
  /** Undefined until a function has finished, unless an earlier attempt has recorded it. */
  winner: string | undefined;
  /** The steps at which the losers have stopped. */
  readonly lost: Set<string>;
  /** True once the winner has finished in this attempt. */
  isClosed: boolean;
}

export interface Racer {
  readonly race: Race;
  readonly key: string;
}

export function hasLost(racers: readonly Racer[]): boolean {
  return racers.some(({ race, key }) => race.isClosed && race.winner !== key);
}

export function isUndecided(racers: readonly Racer[]): boolean {
  return racers.some(({ race }) => race.winner === undefined);
}

/** True if two steps belong to different functions of the same race. */
export function areRivals(one: readonly Racer[], other: readonly Racer[]): boolean {
  return one.some(({ race, key }, depth) => other[depth]?.race === race && other[depth].key !== key);
}

/**
 * True if a step belongs to a loser, and must not continue the handler. The steps that had ended before the race was decided are
 * replayed, because the code after them may have set variables that the handler reads later.
 */
export function mustStop(racers: readonly Racer[], name: string, entry: JournalEntry | undefined): boolean {
  return racers.some(
    ({ race: { winner, lost, isClosed }, key }) =>
      winner !== undefined &&
      winner !== key &&
      (isClosed || lost.has(name) || entry?.state !== EntryState.ENDED),
  );
}
