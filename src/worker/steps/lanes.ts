/** A *lane* is one function of `step.race`. A step has one lane for each race around it. */
import { EntryState, type JournalEntry } from '../../../proto/gen/gearmesh/v1/common.js';

export interface Race {
  /** Undefined until a function has finished, unless an earlier attempt has recorded it. */
  winner: string | undefined;
  /** The steps at which the losers have stopped. */
  readonly lost: Set<string>;
  /** True once the winner has finished in this attempt. */
  isClosed: boolean;
}

export interface Lane {
  readonly race: Race;
  readonly key: string;
}

export function hasLost(lanes: readonly Lane[]): boolean {
  return lanes.some(({ race, key }) => race.isClosed && race.winner !== key);
}

export function isUndecided(lanes: readonly Lane[]): boolean {
  return lanes.some(({ race }) => race.winner === undefined);
}

export function areRivals(one: readonly Lane[], other: readonly Lane[]): boolean {
  return one.some(({ race, key }, depth) => other[depth]?.race === race && other[depth].key !== key);
}

/** A replay runs a loser as far as it came, so that it leaves the same values in the variables of the handler. */
export function mustStop(lanes: readonly Lane[], name: string, entry: JournalEntry | undefined): boolean {
  return lanes.some(
    ({ race: { winner, lost, isClosed }, key }) =>
      winner !== undefined &&
      winner !== key &&
      (isClosed || lost.has(name) || entry?.state !== EntryState.ENDED),
  );
}
