import { Client, type ClientDuplexStream, credentials, type ServiceError, status } from '@grpc/grpc-js';
import {
  type Assignment,
  OutcomeKind,
  type ServeFrame,
  WorkerServiceService,
  WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import type { WorkConfig, WorkRequest } from './worker.js';

/**
 * This process runs thousands of worker sessions. It accepts the same requests as `worker.ts`, except that `close` ends the
 * process. The sessions are plain gRPC streams that share connections and lack the error handling of a real worker. They cost so
 * little on this side that one process can hold all of them.
 */

/** Largest number of sessions on one connection. */
const PER_CONNECTION = 500;
/** Number of sessions that are opened at the same time. */
const OPENED_AT_ONCE = 64;
/** Interval between heartbeats of a session, in seconds. A node closes the stream after three intervals without a frame. */
const HEARTBEAT_SECONDS = 60;
const RETRY_MS = 100;

type Stream = ClientDuplexStream<WorkFrame, ServeFrame>;

let worked = 0;
const streams = new Set<Stream>();

process.on('message', (request: WorkRequest) => {
  if (request.kind === 'count') process.send?.(worked);
  else if (request.kind === 'open') void openAll(request.config).then(() => process.send?.('ready'));
  else process.exit(0);
});
setInterval(() => {
  for (const stream of streams) stream.write(WorkFrame.fromPartial({}));
}, HEARTBEAT_SECONDS * 1_000);
process.on('disconnect', () => process.exit(0));

async function openAll(config: WorkConfig): Promise<void> {
  const { endpoints, sessions } = config;
  const perNode = Math.ceil(sessions / endpoints.length);
  const connections = endpoints.map((endpoint) =>
    Array.from(
      { length: Math.ceil(perNode / PER_CONNECTION) },
      () => new Client(endpoint, credentials.createInsecure(), { 'grpc.use_local_subchannel_pool': 1 }),
    ),
  );
  let next = 0;
  const opener = async (): Promise<void> => {
    while (next < sessions) {
      const i = next++;
      const ofNode = connections[i % endpoints.length]!;
      await open(ofNode[Math.floor(i / endpoints.length) % ofNode.length]!, config, i);
    }
  };
  await Promise.all(Array.from({ length: OPENED_AT_ONCE }, opener));
}

/** Opens a session and resolves once it is accepted. If its node becomes unavailable, opens a new session at the same address. */
function open(client: Client, config: WorkConfig, i: number): Promise<void> {
  const { path, requestSerialize, responseDeserialize } = WorkerServiceService.work;
  const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
  let credit = config.credits;
  const hello = {
    workerName: `bench-${i}`,
    functions: config.functions.map((name) => ({ name })),
    heartbeatInterval: { seconds: HEARTBEAT_SECONDS, nanos: 0 },
    ephemeral: true,
  };
  stream.write(WorkFrame.fromPartial({ hello, credit }));
  return new Promise((resolve) => {
    stream.on('error', (error: ServiceError) => {
      streams.delete(stream);
      if (error.code !== status.UNAVAILABLE) throw error;
      setTimeout(() => void open(client, config, i).then(resolve), RETRY_MS);
    });
    stream.on('data', ({ welcome, assignments }: ServeFrame) => {
      if (welcome !== undefined) {
        streams.add(stream);
        resolve();
      }
      if (assignments.length === 0) return;
      worked += assignments.length;
      credit += assignments.length;
      stream.write(WorkFrame.fromPartial({ credit, outcomes: assignments.map(completed) }));
    });
  });
}

function completed({ leaseToken, jobId }: Assignment): {
  leaseToken: number;
  jobId: string;
  kind: OutcomeKind;
} {
  return { leaseToken, jobId, kind: OutcomeKind.COMPLETE };
}
