/** Checks and defaults of the options of a worker. The functions throw RangeError or TypeError for invalid values. */
import { hostname } from 'node:os';
import type { WorkerHello } from '../../../proto/gen/gearmesh/v1/worker.js';
import { toDuration } from '../../shared/model/jobs/convert.js';
import {
  ENDPOINT_ORDERS,
  type Known,
  SECURITY_OPTIONS,
  TRANSPORTS,
} from '../../shared/model/known-options.js';
import { endpointList, positive } from '../client/client.js';
import { Credentials } from '../client/connection/credentials.js';
import { Cursor, EndpointPool } from '../client/connection/endpoints.js';
import type { routeOf } from '../client/connection/leader.js';
import { allowsWebSockets } from '../client/connection/websocket-offer.js';
import { INLINE_BYTES, PAYLOAD_BYTES_MAX } from '../client/submission/large.js';
import { LargeTransfers } from './large.js';
import type { RunningHost } from './running.js';
import { StepCalls } from './steps/step-calls.js';
import type { WorkerOptions } from './types.js';
import { SDK_NAME, SDK_VERSION } from './version.js';

const CONNECT_TIMEOUT_MS = 1_000;
/** Maximum length of the host name in the default name of a worker, UTF-16 code units. */
const HOST_NAME_CHARS_MAX = 80;
/** Default of `blockedMsMax`, milliseconds. */
const BLOCKED_MS_MAX = 60_000;
/** Number of heartbeat intervals without data after which a node ends a stream. */
const HEARTBEATS_MISSED_MAX = 3;
/** Range of heartbeat intervals that the cluster accepts, milliseconds. */
const HEARTBEAT_MS_MIN = 1_000;
const HEARTBEAT_MS_MAX = 600_000;

export const WORKER_OPTIONS: Known<WorkerOptions> = {
  ...SECURITY_OPTIONS,
  endpoints: true,
  concurrency: true,
  namespace: true,
  name: true,
  order: ENDPOINT_ORDERS,
  connectTimeoutMs: true,
  payloadBytesMax: true,
  blockedMsMax: true,
  channelOptions: true,
  transport: TRANSPORTS,
  printFailures: true,
  resume: { id: true, secret: true },
};

function nameOf({ name }: WorkerOptions): string {
  return name ?? `${hostname().slice(0, HOST_NAME_CHARS_MAX)}-${process.pid}`;
}

export function wholeConcurrency(value: number): number {
  return Math.max(1, Math.floor(positive('concurrency', value)));
}

/** Returns the interval between heartbeats, milliseconds. */
function heartbeatMsOf({ blockedMsMax }: WorkerOptions): number {
  const value = blockedMsMax ?? BLOCKED_MS_MAX;
  const least = HEARTBEAT_MS_MIN * HEARTBEATS_MISSED_MAX;
  const most = HEARTBEAT_MS_MAX * HEARTBEATS_MISSED_MAX;
  if (value >= least && value <= most) return value / HEARTBEATS_MISSED_MAX;
  throw new RangeError(`blockedMsMax: ${value} is not between ${least} and ${most}`);
}

export function poolOf(options: WorkerOptions): EndpointPool {
  const endpoints = endpointList(options.endpoints);
  return new EndpointPool({
    endpoints,
    isShuffled: options.order !== 'listed',
    seeksFitNode: true,
    allowsWebSockets: allowsWebSockets(options),
    credentials: new Credentials(options, endpoints),
    channelOptions: { ...options.channelOptions },
    connectTimeoutMs: positive('connectTimeoutMs', options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS),
  });
}

/** The part of the hello that is the same on each stream. */
export type Identity = Omit<WorkerHello, 'functions' | 'resume'>;

export function identityOf(options: WorkerOptions): Identity {
  return {
    namespace: options.namespace ?? '',
    workerName: nameOf(options),
    host: hostname(),
    sdkName: SDK_NAME,
    sdkVersion: SDK_VERSION,
    heartbeatInterval: toDuration(heartbeatMsOf(options)),
    ephemeral: false,
  };
}

export function hostOf(
  options: WorkerOptions,
  pool: EndpointPool,
  route: ReturnType<typeof routeOf>,
  output: Pick<RunningHost, 'sendQueue' | 'produced' | 'hasFreeSlot'>,
): RunningHost {
  return {
    ...output,
    payloadBytesMax: INLINE_BYTES,
    blobBytesMax: Infinity,
    fetchBytesMax: positive('payloadBytesMax', options.payloadBytesMax ?? PAYLOAD_BYTES_MAX),
    large: new LargeTransfers(new Cursor(pool, 1, route), options.namespace ?? ''),
    cursor: new Cursor(pool, 0, route),
    steps: new StepCalls(options),
  };
}
