import type { ClusterView, NodeApi } from '../../../cluster/node/contract/interface.js';
import { levelObstacle } from '../../../cluster/state/levels.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { HealthWatch } from '../../health/node-health.js';
import { NOT_READY, readinessOf } from '../../health/verdicts.js';

/** Result of a probe. Kubernetes uses only `ok`; `reason` is for people. */
export interface Verdict {
  readonly ok: boolean;
  readonly reason: string;
  readonly node: string;
  readonly phase: NodeApi['phase'];
  /** Name of the leader, '' if none is known. Only `ready` sets it. */
  readonly leader?: string;
}

/** Interval between checks whether the node knows a leader. */
const POLL_MS = 1_000;
/** Time limit for the answer of the node. The node answers from memory, so it exceeds this limit only if it is faulty. */
const ANSWER_MAX_MS = 2_000;

/**
 * The three probes of a node.
 *
 * `live`: the node has not stopped. An answer also proves that the event loop runs. If this probe fails, the process must be
 * restarted.
 *
 * `started`: the data directory is open. A node that loads its state or waits for other nodes counts as started; otherwise a
 * large state, or nodes that wait for each other, would cause restarts forever.
 *
 * `ready`: the node should receive traffic.
 */
export class Probes {
  readonly #api: NodeApi;
  readonly #clock: Clock;
  readonly #watch: HealthWatch;
  #pollTimer: Timer | null = null;

  constructor(api: NodeApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
    this.#watch = new HealthWatch(api, clock);
  }

  /** Calls `ready` regularly, so that the measured time without a leader does not depend on when requests arrive. */
  startPolling(): void {
    this.#pollTimer = this.#clock.setTimer(POLL_MS, () => {
      this.startPolling();
      void this.ready();
    });
  }

  stopPolling(): void {
    this.#pollTimer?.cancel();
  }

  live(): Verdict {
    return this.#api.phase === 'stopped'
      ? this.#verdict(false, 'the node has stopped and must be restarted; its log has the reason')
      : this.#verdict(true, 'the process is running');
  }

  started(): Verdict {
    const { phase } = this.#api;
    return phase === 'starting' || phase === 'stopped'
      ? this.#verdict(false, NOT_READY[phase])
      : this.#verdict(true, 'the node has started');
  }

  async ready(): Promise<Verdict> {
    const { phase } = this.#api;
    const obstacle = phase === 'catching-up' ? levelObstacle(this.#api.featureLevel()) : null;
    if (phase !== 'ready') return this.#verdict(false, obstacle ?? NOT_READY[phase]);
    let view: ClusterView;
    try {
      view = await this.#inTime(this.#api.cluster({ consistency: 'eventual', minRevision: 0 }));
    } catch (error) {
      return this.#verdict(false, error instanceof Error ? error.message : String(error));
    }
    // The phase may have changed during the call.
    if (this.#api.phase !== 'ready') return this.ready();
    this.#watch.observe(view);
    return {
      ...this.#verdict(...readinessOf(this.#watch.health)),
      leader: view.leader,
    };
  }

  #verdict(ok: boolean, reason: string): Verdict {
    return { ok, reason, node: this.#api.name, phase: this.#api.phase };
  }

  #inTime<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.setTimer(ANSWER_MAX_MS, () =>
        reject(new Error(`the node did not answer within ${ANSWER_MAX_MS} ms`)),
      );
      promise.then(resolve, reject).finally(() => timer.cancel());
    });
  }
}
