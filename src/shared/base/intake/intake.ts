import { type Random, systemRandom } from '../../common/random.js';
import type { Clock, Timer } from '../time/clock.js';
import { systemClock } from '../time/system-clock.js';
import { FREE_BYTES } from '../transit/holder.js';
import { DEFAULT_TRANSIT_PLAN } from '../transit/plan.js';
import { Lane, type Sender } from './lane.js';

/** `finishing`: the calls of workers. `starting`: submissions, and reads of jobs. */
export type CallKind = 'finishing' | 'starting';

/** Time from the first call of a turn of the event loop after which further calls wait, milliseconds. */
const TURN_MS = 25;
/** Time in each turn for starting calls that have waited, milliseconds. A commit takes several turns, so workers need short ones. */
const STARTING_MS = 3;
/** Longest wait for a commit, so that calls also get their errors from a node without a leader. Milliseconds. */
const COMMIT_MS = 1_000;
/** Added to the measured time of each call, for its transport and its answer. Milliseconds. */
const CALL_MS = 0.05;
/** Each finishing call earns this many starting calls, which together cost about as much. */
const STARTS_PER_FINISH = 1.5;
/** See `Intake.diverts`: its interval, and the time after a lost call for which it goes on. Milliseconds. */
const DIVERT_MS = 500;
const LOST_MS = 10_000;
/** A client may occupy this many times the room that is left, so that it cannot lock the others out. */
const OCCUPIED_MAX = 8;
/** Memory of a waiting call, without its request. */
export const CALL_BYTES = 8 << 10;

/** The node behind the edges. */
export interface Pacer {
  /** True while this node or its leader has to wait for CPU time. */
  readonly lacksCpu: boolean;
  /** Calls `done` when the proposals of this turn are applied or have failed. */
  afterCommit(done: () => void): void;
}

/** Null for the calls that bypass the intake, such as those of operators. */
export function kindOf(permission: string): CallKind | null {
  if (permission === 'work') return 'finishing';
  return permission === 'submit' || permission === 'readJobs' || permission === 'readStates'
    ? 'starting'
    : null;
}

/** The intake of an edge that runs without a server. */
export function defaultIntake(): Intake {
  return new Intake(systemClock, systemRandom, DEFAULT_TRANSIT_PLAN.waitingCalls);
}

/**
 * Bounds the work for calls in one turn of the event loop, on all edges. docs/internals/overload.md explains its rules.
 *
 *     call ──(the turn is short, and none of its kind waits)──▶ begins
 *       ├──(no room, or diverted)──▶ rejected
 *       └──▶ waits in the lane of its kind ──(its caller leaves)──▶ dropped
 *                       └──(end of a turn: finishing first)──▶ begins
 */
export class Intake {
  /** Set once the node exists. */
  node: Pacer = { lacksCpu: false, afterCommit: (done) => done() };
  readonly #clock: Clock;
  readonly #lanes: Readonly<Record<CallKind, Lane>>;
  readonly #bytesMax: number;
  /** Monotonic time of the first call of this turn. Null if the end of the turn is not scheduled. */
  #beganMs: number | null = null;
  /** Starting calls that may begin beyond `STARTING_MS`. */
  #earned = 0;
  /** Set while starting calls wait for the commit of earlier ones. */
  #commitTimer: Timer | null = null;
  /** Monotonic times at which the latest call was lost, because its caller left or for lack of room, and diverted. */
  #lostMs = Number.NEGATIVE_INFINITY;
  #divertedMs = Number.NEGATIVE_INFINITY;

  /** @param bytesMax memory for waiting calls. See `rejects`. */
  constructor(clock: Clock, random: Random, bytesMax: number) {
    this.#clock = clock;
    this.#lanes = { finishing: new Lane(random), starting: new Lane(random) };
    this.#bytesMax = bytesMax;
  }

  get waiting(): number {
    return this.#lanes.finishing.size + this.#lanes.starting.size;
  }

  /** True while starting calls wait for the commit of earlier ones. Further clients would only lengthen their queue. */
  get isPaced(): boolean {
    return this.#commitTimer !== null;
  }

  /** True if a call may begin now. Otherwise the caller must `wait`. */
  admits(kind: CallKind): boolean {
    const nowMs = this.#clock.monotonicMs();
    this.#beginTurn(nowMs);
    if (kind === 'finishing') this.#earned += STARTS_PER_FINISH;
    const isShort = nowMs - this.#beganMs! < TURN_MS && (kind === 'finishing' || !this.node.lacksCpu);
    return (isShort && this.#lanes[kind].size === 0) || (kind === 'finishing' && this.#room <= 0);
  }

  /** True if a single call that was not admitted must fail instead of waiting. A stream needs no room, because it pauses. */
  rejects(kind: CallKind, { client }: Sender): boolean {
    if (kind === 'finishing') return false;
    if (this.#lanes.starting.bytesOf(client) < OCCUPIED_MAX * this.#room) return this.diverts();
    this.#lostMs = this.#clock.monotonicMs();
    return true;
  }

  /**
   * True for a few starting calls while others are lost. Clients try the next node after a failure. If only lost calls moved them, they
   * would all move together, and leave the other nodes idle.
   */
  diverts(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (!this.isPaced || nowMs - this.#lostMs > LOST_MS || nowMs - this.#divertedMs < DIVERT_MS) return false;
    this.#divertedMs = nowMs;
    return true;
  }

  get #room(): number {
    return this.#bytesMax - this.#lanes.finishing.bytes - this.#lanes.starting.bytes;
  }

  /**
   * Calls `begin` at the end of this turn or a later one. Returns a function for a caller that leaves; it returns false after `begin`.
   * A request of unknown size counts as the largest that `Transit` does not count.
   */
  wait(kind: CallKind, sender: Sender, begin: () => void, requestBytes = FREE_BYTES): () => boolean {
    const leave = this.#lanes[kind].add(sender, begin, CALL_BYTES + requestBytes);
    return () => {
      if (!leave()) return false;
      this.#lostMs = this.#clock.monotonicMs();
      return true;
    };
  }

  #beginTurn(nowMs = this.#clock.monotonicMs()): void {
    if (this.#beganMs !== null) return;
    this.#beganMs = nowMs;
    this.#clock.defer(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const { finishing, starting } = this.#lanes;
    const done = (): void => {
      this.#beganMs = null;
      if (finishing.size > 0 || (starting.size > 0 && this.#commitTimer === null)) this.#beginTurn();
    };
    this.#serve(finishing, TURN_MS, 0, () => {
      if (this.#commitTimer !== null) {
        done();
        return;
      }
      this.#serve(starting, STARTING_MS, this.#earned, () => {
        this.#earned = 0;
        if (starting.size > 0 && this.node.lacksCpu) this.#awaitCommit();
        done();
      });
    });
  };

  /** A throttled node would spend its CPU time on submissions while the outcomes wait for the leader, and have none left for them. */
  #awaitCommit(): void {
    const end = (): void => {
      if (this.#commitTimer !== timer) return;
      timer.cancel();
      this.#commitTimer = null;
      this.#beginTurn();
    };
    const timer = this.#clock.setTimer(COMMIT_MS, end);
    this.#commitTimer = timer;
    this.node.afterCommit(end);
  }

  /** Begins calls for `forMs`, and then until `count` have begun, but never for more than `TURN_MS`. */
  #serve(lane: Lane, forMs: number, count: number, done: () => void): void {
    const fromMs = this.#clock.monotonicMs();
    let begun = 0;
    const next = (): void => {
      const nowMs = this.#clock.monotonicMs();
      if (lane.size === 0 || nowMs - fromMs + begun * CALL_MS >= (begun < count ? TURN_MS : forMs)) {
        done();
        return;
      }
      begun++;
      // Most of the work of a call happens in the microtasks that it causes.
      this.#clock.atEndOfTurn(next);
      lane.take(nowMs)();
    };
    next();
  }
}
