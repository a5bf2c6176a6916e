import type { GearmeshNode } from '../../cluster/node/index.js';
import type { NetworkTransport } from '../../cluster/peer/index.js';
import type { Log } from '../../shared/base/log.js';
import type { Clock, Timer } from '../../shared/base/time/clock.js';

const TICK_MS = 200;
/** The pause between two rounds is this share of the time for which the node is stranded, within its bounds. */
const PAUSE_SHARE = 1 / 3;
const PAUSE_MS_MAX = 30_000;
/** Multiple of `patienceMs` from which running streams are ended too. By default, the readiness probe has failed by then. */
const FORCE_AFTER = 4;
/** A round is spread over this number of ticks, but each tick moves at least `MOVES_MIN` connections. */
const ROUND_TICKS = 15;
const MOVES_MIN = 10;
/** Time for the port of a peer to refuse a connection, milliseconds. */
const REFUSAL_MS = 1_000;

/** Makes the client of one connection open another. */
export type Move = () => void;

export interface DiversionParts {
  readonly clock: Clock;
  readonly log: Log;
  /** Time for which the node may be stranded without any effect. It exceeds that of an election. */
  readonly patienceMs: number;
  readonly isStranded: () => boolean;
  /** Returns a move for each connection that should go. Unless `isForced`, the moves end no running call. */
  readonly moves: (isForced: boolean) => Move[];
  /** Called with true in each forced round, and with false when the node serves again. */
  readonly forced: (isForced: boolean) => void;
}

/**
 * Sends the connections of a stranded node elsewhere: of a node that cannot serve, although other nodes may.
 *
 * Unlike a sick node, it has no proof of a better node: a node that is cut off cannot distinguish that from a cluster without a
 * majority, in which all clients come back. So it moves connections in rounds with growing pauses, each connection once per round.
 */
export class Diversion {
  readonly #parts: DiversionParts;
  #timer: Timer;
  /** Counted in ticks, so that a pause of the process does not count. */
  #strandedMs = 0;
  #nextRoundMs: number;
  #pending: Move[] = [];
  #movesPerTick = 0;

  constructor(parts: DiversionParts) {
    this.#parts = parts;
    this.#nextRoundMs = parts.patienceMs;
    this.#timer = this.#schedule();
  }

  stop(): void {
    this.#timer.cancel();
  }

  #schedule(): Timer {
    return this.#parts.clock.setTimer(TICK_MS, () => {
      this.#timer = this.#schedule();
      if (this.#parts.isStranded()) this.#continue();
      else if (this.#strandedMs > 0) this.#end();
    });
  }

  #continue(): void {
    this.#strandedMs += TICK_MS;
    if (this.#strandedMs >= this.#nextRoundMs && this.#pending.length === 0) this.#beginRound();
    for (const move of this.#pending.splice(0, this.#movesPerTick)) move();
  }

  #beginRound(): void {
    const { patienceMs, moves, forced, log } = this.#parts;
    if (this.#nextRoundMs === patienceMs) log.info('node.stranded', {});
    const pauseMs = Math.max(patienceMs, Math.min(this.#strandedMs * PAUSE_SHARE, PAUSE_MS_MAX));
    this.#nextRoundMs = this.#strandedMs + pauseMs;
    const isForced = this.#strandedMs >= patienceMs * FORCE_AFTER;
    if (isForced) forced(true);
    this.#pending = moves(isForced);
    this.#movesPerTick = Math.max(MOVES_MIN, Math.ceil(this.#pending.length / ROUND_TICKS));
  }

  #end(): void {
    const { patienceMs, forced } = this.#parts;
    if (this.#strandedMs >= patienceMs * FORCE_AFTER) forced(false);
    this.#strandedMs = 0;
    this.#nextRoundMs = patienceMs;
    this.#pending = [];
  }
}

/** False if the other voters cannot have a majority, because too many of them do not run, or are connected and have no leader. */
export async function othersMayServe(
  { engine }: Pick<GearmeshNode, 'engine'>,
  transport: Pick<NetworkTransport, 'refuses'>,
): Promise<boolean> {
  if (engine === null || engine.cluster.reachesLeader) return true;
  const { voterNames, ownName } = engine.cluster;
  const leaderOf = (name: string): string | undefined => engine.board.current(name)?.status.leader;
  if (voterNames.some(leaderOf)) return true;
  const unknown = voterNames.filter((name) => name !== ownName && leaderOf(name) === undefined);
  const refusals = await Promise.all(unknown.map((name) => transport.refuses(name, REFUSAL_MS)));
  return refusals.filter((refuses) => !refuses).length * 2 > voterNames.length;
}
