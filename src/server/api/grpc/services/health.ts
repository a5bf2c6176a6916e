import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  type HealthListResponse,
  type HealthService,
  HealthCheckResponse_ServingStatus as Status,
} from '../../../../../proto/gen/grpc/health/v1/health.js';
import type { ClusterView } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Timer } from '../../../../shared/base/time/clock.js';
import { divertingProblem } from '../../../health/readiness.js';
import type { Deps } from '../../common/deps.js';
import type { Handlers } from '../transport/add-service.js';
import type { ResponseStream } from '../transport/call.js';

/** Prefix of the services that have a health status. Standard services, such as reflection, have none. */
const OWN_PREFIX = 'gearmesh.';
/** Service name for the status of the whole server. */
const WHOLE_SERVER = '';
const SERVICES_WITHOUT_LEADER: ReadonlySet<string> = new Set([
  'gearmesh.v1.ClusterService',
  'gearmesh.v1.DiagnosisService',
  'gearmesh.v1.FitnessService',
]);
/** Services that need little disk space. A node serves them even if its disk is nearly full and other nodes have space. */
const SERVICES_WITH_LITTLE_DISK_USE: ReadonlySet<string> = new Set([
  'gearmesh.v1.WorkerService',
  'gearmesh.v1.QueueService',
  'gearmesh.v1.AccessService',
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
  #leaderSeenMs: number;
  #view: ClusterView | null = null;
  #stopped = false;

  readonly #services: readonly string[];

  /**
   * `deps.draining` must be the signal that the server aborts at its shutdown. `offered`: names of all services of the server.
   */
  constructor(deps: Deps, offered: readonly string[]) {
    this.#deps = deps;
    this.#services = [WHOLE_SERVER, ...offered.filter((name) => name.startsWith(OWN_PREFIX))];
    this.#leaderSeenMs = deps.clock.monotonicMs();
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
      this.#view = await this.#deps.api.cluster({ consistency: 'eventual', minRevision: 0 });
      if (this.#view.leader !== '') this.#leaderSeenMs = this.#deps.clock.monotonicMs();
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
    const { api, clock, draining, limits } = this.#deps;
    const isUp = !draining.aborted && api.phase !== 'draining' && api.phase !== 'stopped';
    const hasLeader = clock.monotonicMs() - this.#leaderSeenMs < limits.leaderlessMs;
    const diverts = divertingProblem(api, this.#view)?.diverts;
    const isReady = isUp && api.phase === 'ready' && hasLeader && diverts !== 'all';
    const acceptsJobs = isReady && diverts === undefined;
    for (const service of this.#services) {
      const isServing = SERVICES_WITHOUT_LEADER.has(service)
        ? isUp
        : SERVICES_WITH_LITTLE_DISK_USE.has(service)
          ? isReady
          : acceptsJobs;
      this.#set(service, isServing ? Status.SERVING : Status.NOT_SERVING);
    }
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
