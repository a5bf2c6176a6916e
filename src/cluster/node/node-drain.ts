import type { Log } from '../../shared/base/log.js';
import { type Clock, nextTurn, sleep } from '../../shared/base/time/clock.js';
import type { Transport } from '../peer/types.js';
import type { Engine } from './engine/engine.js';

/** Time limit for the transfer of the leadership, milliseconds. */
const TRANSFER_MS = 3_000;
/** Time without a leader after which the stopping node no longer waits for one, milliseconds. */
const LEADERLESS_MS = 2_000;
/** Time for workers without a job to disconnect by themselves, milliseconds. */
const IDLE_WORKERS_MS = 2_000;
/** Time limit for reporting the node as down, milliseconds. */
const LEAVE_MS = 1_000;
/** A node with at most this many workers on streams redirects them together. */
const FEW_WORKERS = 50;
/** More workers are redirected at this rate, or as much faster as it takes to end within `SPREAD_SHARE` of the drain time. */
const REDIRECTS_PER_MS_MIN = 0.05;
const SPREAD_SHARE = 0.6;
const REASON = 'the node is stopping';
/** Interval between two checks of a condition. */
const CHECK_MS = 20;

export interface NodeDrainParts {
  readonly name: string;
  readonly engine: Engine;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly log: Log;
  /** Maximum time for pending calls and jobs, milliseconds. */
  readonly drainMs: number;
  /** Name of the node that should become leader; null if there is none. */
  readonly successor: () => string | null;
  /** Immediately answers the calls that wait for jobs. */
  readonly endPolls: () => void;
}

/**
 * Prepares a node for its stop: transfers the leadership, redirects workers to other nodes, and waits for pending calls and
 * running jobs. It does not wait for commands without a caller. Pending calls need a leader, so the wait ends after 2 s without
 * one, for example when the whole cluster is stopped.
 */
export class NodeDrain {
  readonly #parts: NodeDrainParts;
  #thinning: Promise<void> | null = null;
  /** The part of the drain time that `thinOut` has used, milliseconds. */
  #usedMs = 0;
  #running: Promise<void> | null = null;

  constructor(parts: NodeDrainParts) {
    this.#parts = parts;
  }

  get isCrowded(): boolean {
    return this.#parts.engine.sessions.ids({ resumable: true }).length > FEW_WORKERS;
  }

  /**
   * Redirects all but a few workers, one after the other, so that they do not queue for their handshakes. The node must still serve
   * and report that it is fit, because the workers would otherwise leave by themselves, all at once.
   */
  thinOut(): Promise<void> {
    this.#thinning ??= this.isCrowded ? this.#thinOut() : Promise.resolve();
    return this.#thinning;
  }

  run(): Promise<void> {
    this.#running ??= this.#run();
    return this.#running;
  }

  async #thinOut(): Promise<void> {
    const { engine, clock, drainMs } = this.#parts;
    const { sessions, cluster, board } = engine;
    // The caller may be applying an entry.
    await nextTurn(clock);
    engine.startDraining();
    // These workers cannot take their jobs along, and need the whole drain time for them.
    sessions.drain(REASON, sessions.ids({ resumable: false }));
    const workers = sessions.ids({ resumable: true }).slice(FEW_WORKERS);
    const spreadMs = Math.min(workers.length / REDIRECTS_PER_MS_MIN, drainMs * SPREAD_SHARE);
    const began = clock.monotonicMs();
    // A supervisor with a short time limit would otherwise kill a leader.
    void this.#transferLeadership();
    let sent = 0;
    await this.#until(spreadMs, () => {
      this.#usedMs = clock.monotonicMs() - began;
      const others = cluster.grpcAddresses(
        cluster.peerNames.filter((name) => board.current(name)?.status.draining === false),
      );
      if (others.length === 0 || engine.leaderlessMs > LEADERLESS_MS) return true;
      // With several addresses, simple clients would all choose the same one.
      for (; sent < workers.length * Math.min(1, this.#usedMs / spreadMs); sent++) {
        sessions.redirect([others[sent % others.length]!], REASON, [workers[sent]!]);
        sessions.drain(REASON, [workers[sent]!]);
      }
      return sent === workers.length;
    });
  }

  async #run(): Promise<void> {
    const { engine } = this.#parts;
    engine.startDraining();
    await this.#transferLeadership();
    this.#redirectWorkers();
    this.#parts.endPolls();
    await this.#drain();
    // Another node that is also stopping may have transferred the leadership to this one in the meantime.
    await this.#transferLeadership();
    await this.#leave();
  }

  async #transferLeadership(): Promise<void> {
    const { name, engine, transport, successor } = this.#parts;
    if (engine.leaderName !== name) return;
    let target: string | null = null;
    await this.#until(TRANSFER_MS, () => {
      const isTargetConnected = target !== null && transport.isConnected(target);
      if (engine.leaderName === '') return !isTargetConnected || engine.leaderlessMs > LEADERLESS_MS;
      if (engine.leaderName !== name) return true;
      // A target that has disconnected cannot take over, so choose the next one.
      if (isTargetConnected) return false;
      target = successor();
      return target === null || !engine.transferTo(target);
    });
  }

  #redirectWorkers(): void {
    const { engine, transport } = this.#parts;
    const connected = engine.cluster.peerNames.filter((name) => transport.isConnected(name));
    const others = engine.cluster.grpcAddresses(connected);
    if (others.length > 0) engine.sessions.redirect(others, REASON);
    engine.sessions.drain(REASON);
  }

  async #drain(): Promise<void> {
    const { engine, clock, log, drainMs } = this.#parts;
    const { proposals, sessions } = engine;
    const began = clock.monotonicMs();
    const finished = (): boolean => {
      if (proposals.hasWaitingCallers) return false;
      if (sessions.size === 0) return true;
      return clock.monotonicMs() - began > IDLE_WORKERS_MS && !sessions.holdsJobs;
    };
    const ended = await this.#until(
      drainMs - this.#usedMs,
      () => finished() || engine.leaderlessMs > LEADERLESS_MS,
    );
    if (ended && finished()) return;
    log.warn(
      'node.drain_incomplete',
      {
        sessions: sessions.size,
        calls: proposals.hasWaitingCallers,
        leaderlessMs: Math.round(engine.leaderlessMs),
        ms: Math.round(clock.monotonicMs() - began + this.#usedMs),
      },
      ended ? 'no leader is known' : 'the drain timeout has passed',
    );
  }

  /** Reports this node as down, so that the leader does not have to detect the stop by a timeout. */
  async #leave(): Promise<void> {
    const { engine } = this.#parts;
    if (engine.leaderName === '' || engine.members.length === 1) return;
    let left = false;
    void engine.leave().then(() => {
      left = true;
    });
    await this.#until(LEAVE_MS, () => left || engine.leaderName === '');
  }

  async #until(timeoutMs: number, condition: () => boolean): Promise<boolean> {
    const { clock } = this.#parts;
    const end = clock.monotonicMs() + timeoutMs;
    while (!condition()) {
      if (clock.monotonicMs() > end) return false;
      await sleep(clock, CHECK_MS);
    }
    return true;
  }
}
