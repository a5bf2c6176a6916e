/** A *racer* is one function of `step.race`. A step has one racer for each race around it. */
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

export function areRivals(one: readonly Racer[], other: readonly Racer[]): boolean {
  return one.some(({ race, key }, depth) => other[depth]?.race === race && other[depth].key !== key);
}

/** A replay runs a loser as far as it came, so that it leaves the same values in the variables of the handler. */
export function mustStop(racers: readonly Racer[], name: string, entry: JournalEntry | undefined): boolean {
  return racers.some(
    ({ race: { winner, lost, isClosed }, key }) =>
      winner !== undefined &&
      winner !== key &&
      (isClosed || lost.has(name) || entry?.state !== EntryState.ENDED),
  );
}
