import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { type MethodDefinition, Server } from '@grpc/grpc-js';
import { AccessServiceService } from '../../../../proto/gen/gearmesh/v1/access.js';
import { BackupServiceService } from '../../../../proto/gen/gearmesh/v1/backup.js';
import { CallServiceService } from '../../../../proto/gen/gearmesh/v1/calls.js';
import { ClusterServiceService } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import {
  type DiagnoseRequest,
  type DiagnoseResponse,
  DiagnosisServiceService,
} from '../../../../proto/gen/gearmesh/v1/diagnosis.js';
import { FitnessServiceService } from '../../../../proto/gen/gearmesh/v1/fitness.js';
import { GroupServiceService } from '../../../../proto/gen/gearmesh/v1/group.js';
import { JobServiceService } from '../../../../proto/gen/gearmesh/v1/job.js';
import { PayloadServiceService } from '../../../../proto/gen/gearmesh/v1/payloads.js';
import { QueueServiceService } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { ScheduleServiceService } from '../../../../proto/gen/gearmesh/v1/schedule.js';
import { WorkerServiceService } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { HealthService } from '../../../../proto/gen/grpc/health/v1/health.js';
import { ServerReflectionService } from '../../../../proto/gen/grpc/reflection/v1/reflection.js';
import { ServerReflectionService as ServerReflectionServiceAlpha } from '../../../../proto/gen/grpc/reflection/v1alpha/reflection.js';
import type { NodeApi } from '../../../cluster/node/contract/interface.js';
import { defaultIntake, type Intake } from '../../../shared/base/intake/intake.js';
import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import { systemClock } from '../../../shared/base/time/system-clock.js';
import { Transit } from '../../../shared/base/transit/transit.js';
import { systemRandom } from '../../../shared/common/random.js';
import type { PortTerminator } from '../../../shared/tls/types.js';
import type { Authenticator, Gate } from '../../access/types.js';
import type { ApiMetrics, Deps } from '../common/deps.js';
import { type ApiLimits, DEFAULT_API_LIMITS } from '../common/limits.js';
import { CHANNELZ } from './channelz-definition.js';
import { methodPermissions } from './method-permissions.js';
import { accessHandlers } from './services/access.js';
import { backupHandlers } from './services/backup.js';
import { channelzHandlers } from './services/channelz.js';
import { clusterHandlers } from './services/cluster.js';
import { fitnessHandlers } from './services/fitness.js';
import { groupHandlers } from './services/groups.js';
import { Health } from './services/health.js';
import { jobHandlers } from './services/jobs.js';
import { workerHandlers } from './services/leases.js';
import { payloadHandlers } from './services/payloads.js';
import { queueHandlers } from './services/queues.js';
import { Reflection } from './services/reflection.js';
import { scheduleHandlers } from './services/schedules.js';
import { sharedCallHandlers } from './services/shared-calls.js';
import { addService, type ServiceHost } from './transport/add-service.js';
import { Admission } from './transport/admission.js';
import { Connections } from './transport/connections.js';
import { DIRECT_PATHS, serveDirectly } from './transport/direct-calls.js';
import { addErrorDetails } from './transport/library-status.js';
import { Listener, type ListenerParts } from './transport/listener.js';
import type { StreamMethod, UnaryMethod } from './transport/stream.js';
import { StreamLimits } from './transport/stream-limits.js';
import { WebSockets } from './transport/websockets.js';

export interface GrpcServerOptions {
  /** The node without access checks, for the health status. All other methods use the node through `gate`. */
  readonly api: NodeApi;
  readonly gate: Gate;
  /** Collects the reports of this node and its peers. */
  readonly diagnose: (request: DiagnoseRequest) => Promise<DiagnoseResponse>;
  readonly terminator: PortTerminator;
  /** Address to listen on, `host:port`. Port 0 selects a free port. */
  readonly listen: string;
  readonly log: Log;
  readonly metrics?: ApiMetrics;
  readonly limits?: Partial<ApiLimits>;
  readonly clock?: Clock;
  readonly transit?: Transit;
  readonly intake?: Intake;
  readonly limitConnections?: ListenerParts['limitConnections'];
  /** The unary methods that are served without grpc-js. Default: those that run for each job. */
  readonly directPaths?: readonly string[];
}

export interface GrpcServer {
  /** Address `host:port`. After `start`, with the actual port. */
  readonly address: string;
  start(): Promise<void>;
  /** While true, asks clients to open a new connection, which a load balancer can send to another node. */
  divert(diverts: boolean): void;
  /**
   * Returns a function for each connection, which makes its client open another. With `isForced`, it also ends streams that would
   * otherwise wait for ever. Leaves out clients that get reports of fitness: they move by themselves, and only to a better node.
   */
  moves(isForced: boolean): (() => void)[];
  /** Stops accepting connections. Those that are open are served as before. */
  closePort(reason: string): void;
  /**
   * Closes the port and asks all clients to use other connections. Then ends the calls that only watch, and reports NOT_SERVING.
   * Resolves when no further calls can arrive, so that none has to be rejected. Other running calls continue. Work streams stay
   * open until the node redirects them.
   */
  drain(): Promise<void>;
  /** Waits up to `graceMs` (default 0) for running calls, then aborts them and closes all connections. */
  close(graceMs?: number): Promise<void>;
}

/** Creates the gRPC server of a node. */
export function createGrpcServer(options: GrpcServerOptions): GrpcServer {
  const { gate, terminator, clock = systemClock } = options;
  const limits = { ...DEFAULT_API_LIMITS, ...options.limits };
  const draining = new AbortController();
  // Each open stream has a listener until it ends. 0 disables the warning about many listeners.
  setMaxListeners(0, draining.signal);
  const deps: Deps = {
    api: options.api,
    caller: null,
    clock,
    transit: options.transit ?? new Transit(clock),
    intake: options.intake ?? defaultIntake(),
    log: options.log,
    limits,
    metrics: options.metrics ?? null,
    draining: draining.signal,
  };
  const permissions = methodPermissions();
  const admission: Admission = new Admission({
    deps,
    gate,
    permissions,
    onAdmitted: (stream, path) => connections.callAdmitted(stream, path),
  });
  const server = new Server({
    'grpc.max_receive_message_length': limits.messageBytesMax,
    // No limit here: pages and frames limit the size of answers.
    'grpc.max_send_message_length': -1,
    'grpc.max_concurrent_streams': limits.streamsPerConnectionMax,
    interceptors: [addErrorDetails(deps, permissions), admission.intercept],
  });
  const health = new Health(deps, SERVICES.map(serviceName));
  const methods = new Map<string, StreamMethod>();
  const unaryMethods = new Map<string, UnaryMethod>();
  const streamLimits = new StreamLimits(systemClock, systemRandom, limits.streamsPerConnectionMax);
  addServices(
    { server, deps, permissions, streamLimits, methods, unaryMethods, sharedMethods: new Map() },
    health,
    options.diagnose,
  );

  const authenticatorOf = (socket: Socket): Authenticator =>
    gate.connect('grpc', terminator.remoteOf(socket));
  const connections = new Connections({
    ...deps,
    server,
    streamLimits,
    onSession: (session, socket) => admission.watch(session, socket, authenticatorOf(socket)),
  });
  const { directPaths = DIRECT_PATHS } = options;
  serveDirectly({
    server,
    deps,
    admission,
    methods: new Map(directPaths.map((path) => [path, unaryMethods.get(path)!])),
  });
  const webSockets = new WebSockets({
    ...deps,
    methods,
    isFit: () => deps.api.isFit,
    admit: (path, socket, authorization) =>
      admission.admitSocket(path, socket, { authenticator: authenticatorOf(socket), authorization }),
  });
  const listener = new Listener({
    terminator,
    clock: deps.clock,
    log: deps.log,
    limits,
    limitConnections: options.limitConnections,
    use: { closeIdle: () => connections.closeIdle(), countIdle: () => connections.idleCount },
    serve: (socket, isWebSocket, onReady) => (isWebSocket ? webSockets : connections).serve(socket, onReady),
  });

  let address = options.listen;
  return {
    get address() {
      return address;
    },
    async start() {
      const at = options.listen.lastIndexOf(':');
      const host = options.listen.slice(0, at);
      const port = await listener.listen(host.replace(/^\[|\]$/g, ''), Number(options.listen.slice(at + 1)));
      address = `${host}:${port}`;
      options.log.info('grpc.listening', { address });
    },
    divert: (diverts) => connections.divert(diverts),
    moves: (isForced) => [...connections.moves(isForced), ...(isForced ? webSockets.moves() : [])],
    closePort(reason) {
      options.log.info('grpc.closed', { reason });
      listener.close();
    },
    async drain() {
      listener.close();
      webSockets.retire();
      await connections.retire();
      draining.abort();
    },
    async close(graceMs = 0) {
      draining.abort();
      health.stop();
      listener.close();
      await Promise.all([connections.close(graceMs), webSockets.close(graceMs)]);
      server.forceShutdown();
    },
  };
}

function addServices(host: ServiceHost, health: Health, diagnose: GrpcServerOptions['diagnose']): void {
  addService(host, JobServiceService, jobHandlers);
  addService(host, GroupServiceService, groupHandlers);
  addService(host, WorkerServiceService, workerHandlers);
  addService(host, CallServiceService, sharedCallHandlers(host));
  addService(host, PayloadServiceService, payloadHandlers);
  addService(host, QueueServiceService, queueHandlers);
  addService(host, ClusterServiceService, clusterHandlers);
  addService(host, ScheduleServiceService, scheduleHandlers);
  addService(host, AccessServiceService, accessHandlers);
  addService(host, BackupServiceService, backupHandlers());
  addService(host, DiagnosisServiceService, { diagnose: (_, request) => diagnose(request) });
  if (host.deps.api.reportsFitness)
    addService(
      host,
      FitnessServiceService,
      fitnessHandlers((socket) => host.streamLimits.of(socket)?.isNew === true),
    );
  // The standard services also work during the shutdown.
  const standard: ServiceHost = { ...host, deps: { ...host.deps, draining: new AbortController().signal } };
  addService(standard, HealthService, health.handlers);
  addService(standard, CHANNELZ, channelzHandlers());
  const reflection = new Reflection([...SERVICES, CHANNELZ].map(serviceName));
  const reflectionHandlers = { serverReflectionInfo: reflection.serve };
  addService(standard, ServerReflectionService, reflectionHandlers);
  addService(standard, ServerReflectionServiceAlpha, reflectionHandlers);
}

const SERVICES = [
  JobServiceService,
  GroupServiceService,
  WorkerServiceService,
  CallServiceService,
  PayloadServiceService,
  QueueServiceService,
  ClusterServiceService,
  ScheduleServiceService,
  AccessServiceService,
  BackupServiceService,
  DiagnosisServiceService,
  FitnessServiceService,
  HealthService,
  ServerReflectionService,
  ServerReflectionServiceAlpha,
];

function serviceName(service: object): string {
  const [method] = Object.values(service) as MethodDefinition<unknown, unknown>[];
  return method!.path.split('/')[1]!;
}
