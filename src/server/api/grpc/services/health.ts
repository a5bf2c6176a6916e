import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  type HealthListResponse,
  type HealthService,
  HealthCheckResponse_ServingStatus as Status,
} from '../../../../../proto/gen/grpc/health/v1/health.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Timer } from '../../../../shared/base/time/clock.js';
import { HealthWatch } from '../../../health/node-health.js';
import { SERVES, serviceLevelOf } from '../../../health/verdicts.js';
import type { Deps } from '../../common/deps.js';
import type { Handlers } from '../transport/add-service.js';
import type { ResponseStream } from '../transport/call.js';

/** Prefix of the services that have a health status. Standard services, such as reflection, have none. */
const OWN_PREFIX = 'gearmesh.';
/** Service name for the status of the whole server. */
const WHOLE_SERVER = '';
/** The services that need less than `SERVES.newJobs`: no leader, or little disk space. */
const NEEDS: ReadonlyMap<string, number> = new Map([
  ['gearmesh.v1.ClusterService', SERVES.diagnosis],
  ['gearmesh.v1.DiagnosisService', SERVES.diagnosis],
  ['gearmesh.v1.FitnessService', SERVES.diagnosis],
  ['gearmesh.v1.CallService', SERVES.workers],
  ['gearmesh.v1.WorkerService', SERVES.workers],
  ['gearmesh.v1.QueueService', SERVES.workers],
  ['gearmesh.v1.AccessService', SERVES.workers],
]);

/**
 * Implements grpc.health.v1. A service is SERVING while the node is ready, is not sick, and has known a leader within the last
 * `leaderlessMs`. Exceptions:
 * - The services for the cluster, diagnosis and fitness also work without a leader. They are SERVING until the node shuts down.
 * - While the disk is nearly full and a majority of the voters has space, services that accept new jobs are NOT_SERVING.
 * - If no majority has space, those services are SERVING: clients can still read results, and errors name the reason.
 */
export class Health {
  readonly #deps: Deps;
  readonly #statuses = new Map<string, Status>();
  readonly #watchers = new Set<{
    readonly service: string;
    readonly out: ResponseStream<HealthCheckResponse>;
  }>();
  #timer: Timer | null = null;
  readonly #node: HealthWatch;
  #stopped = false;

  readonly #services: readonly string[];

  /**
   * `deps.draining` must be the signal that the server aborts at its shutdown. `offered`: names of all services of the server.
   */
  constructor(deps: Deps, offered: readonly string[]) {
    this.#deps = deps;
    this.#services = [WHOLE_SERVER, ...offered.filter((name) => name.startsWith(OWN_PREFIX))];
    this.#node = new HealthWatch(deps.api, deps.clock);
    deps.draining.addEventListener('abort', () => this.#update(), { once: true });
    this.#update();
    this.#schedulePoll();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    for (const { out } of this.#watchers) out.fail(new GearmeshError('SHUTTING_DOWN'));
  }

  readonly handlers: Handlers<typeof HealthService> = {
    check: (_deps, request) => ({ status: this.#statusOf(request) }),
    list: () => this.#list(),
    watch: (_deps, request, out) => this.#watch(request, out),
  };

  /** Reads the state of the node and updates all statuses. Called every `healthPollMs`. */
  async poll(): Promise<void> {
    try {
      this.#node.observe(await this.#deps.api.cluster({ consistency: 'eventual', minRevision: 0 }));
    } catch {
      // An error counts as a missing leader.
    }
    if (!this.#stopped) this.#update();
  }

  #schedulePoll(): void {
    this.#timer = this.#deps.clock.setTimer(this.#deps.limits.healthPollMs, () => {
      void this.poll().then(() => {
        if (!this.#stopped) this.#schedulePoll();
      });
    });
  }

  #update(): void {
    const { draining, limits } = this.#deps;
    const level = draining.aborted ? SERVES.nothing : serviceLevelOf(this.#node.health, limits.leaderlessMs);
    for (const service of this.#services)
      this.#set(
        service,
        level >= (NEEDS.get(service) ?? SERVES.newJobs) ? Status.SERVING : Status.NOT_SERVING,
      );
  }

  #set(service: string, status: Status): void {
    if (this.#statuses.get(service) === status) return;
    this.#statuses.set(service, status);
    for (const watcher of this.#watchers) {
      if (watcher.service === service) watcher.out.send({ status });
    }
  }

  #statusOf(request: HealthCheckRequest): Status {
    this.#update();
    const status = this.#statuses.get(request.service);
    if (status !== undefined) return status;
    throw new GearmeshError('NOT_FOUND', { message: `service ${request.service} not found` });
  }

  #list(): HealthListResponse {
    this.#update();
    const statuses: HealthListResponse['statuses'] = {};
    for (const [service, status] of this.#statuses) statuses[service] = { status };
    return { statuses };
  }

  #watch(request: HealthCheckRequest, out: ResponseStream<HealthCheckResponse>): void {
    this.#update();
    const watcher = { service: request.service, out };
    this.#watchers.add(watcher);
    out.onEnd(() => this.#watchers.delete(watcher));
    out.send({ status: this.#statuses.get(request.service) ?? Status.SERVICE_UNKNOWN });
  }
}
