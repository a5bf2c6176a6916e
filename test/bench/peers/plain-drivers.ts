/** Clients that make one call for each job, as generated stubs and programs with plain HTTP do. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { connect } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { JobServiceService, SubmitJobRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import * as wire from '../../../proto/gen/gearmesh/v1/worker.js';
import { systemRandom } from '../../../src/shared/common/random.js';
import { UlidSource } from '../../../src/shared/common/ulid.js';
import type { Consumer, Driver, JobListener } from './driver.js';
import { addressesOf, type Sdk, singly } from './gearmesh-drivers.js';

/** Longest wait of a worker for a job, seconds. */
const WAIT_SECONDS = 20;
/** ABORTED and UNAVAILABLE. A node that its quota starves returns them while it counts as sick. */
const TEMPORARY_STATUSES = ['10', '14'];

interface Channel {
  /** Repeats the call after a temporary status, as docs/using/grpc.md requires. Rejects after any other status but OK. */
  call(path: string, message: Uint8Array): Promise<Buffer>;
  close(): void;
}

/** A connection for unary calls with a deadline. A client of grpc-js would take the cores from the servers. */
async function channelTo(address: string, { tls, token }: Sdk['options']): Promise<Channel> {
  const session = tls ? connect(`https://${address}`, { ca: tls.ca }) : connect(`http://${address}`);
  await once(session, 'connect');
  const headers = {
    ':method': 'POST',
    'content-type': 'application/grpc',
    'grpc-timeout': '60S',
    te: 'trailers',
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  const call: Channel['call'] = (path, message) =>
    new Promise((resolve, reject) => {
      const frame = Buffer.concat([Buffer.alloc(5), message]);
      frame.writeUInt32BE(message.length, 1);
      const parts: Buffer[] = [];
      let status: IncomingHttpHeaders = {};
      const keep = (received: IncomingHttpHeaders): void => {
        status = received;
      };
      session
        .request({ ...headers, ':path': path })
        .on('response', keep)
        .on('trailers', keep)
        .on('data', (part: Buffer) => parts.push(part))
        .on('error', reject)
        .on('end', () => {
          if (status['grpc-status'] === '0') resolve(Buffer.concat(parts).subarray(5));
          else if (TEMPORARY_STATUSES.includes(`${status['grpc-status']}`))
            resolve(sleep(100 + Math.random() * 400).then(() => call(path, message)));
          else reject(new Error(`${path} failed: ${status['grpc-message']}`));
        })
        .end(frame);
    });
  return { call, close: () => session.destroy() };
}

interface Held {
  readonly jobId: string;
  readonly leaseToken: number;
}

/** The calls of a worker without a stream. Both return the next job, if there is one. */
interface PlainWorker {
  /** Waits for a job. */
  lease(): Promise<Held | undefined>;
  complete(job: Held): Promise<Held | undefined>;
  close(): void;
}

/** Each of the `slots` holds one job at a time, and asks for the next one with its outcome. */
function consumerOf(worker: PlainWorker, slots: number, listener: JobListener): Consumer {
  let isClosed = false;
  const run = async (): Promise<void> => {
    for (let job: Held | undefined; !isClosed; ) {
      job ??= await worker.lease();
      if (job === undefined) continue;
      listener.started();
      job = await worker.complete(job);
      listener.done();
    }
  };
  const failed = (error: unknown): void => {
    if (!isClosed) throw error;
  };
  return {
    go() {
      for (let slot = 0; slot < slots; slot++) void run().catch(failed);
    },
    settle: async () => {},
    async close() {
      isClosed = true;
      worker.close();
    },
  };
}

export function stubDriver({ options }: Sdk): Driver {
  const ids = new UlidSource(systemRandom);
  return {
    async producer(server, queue) {
      const { call, close } = await channelTo(addressesOf(server).grpc, options);
      const { path, requestSerialize } = JobServiceService.submitJob;
      return singly(
        (payload, accepted) =>
          void call(
            path,
            requestSerialize(
              SubmitJobRequest.create({ job: { id: ids.next(Date.now()), function: queue, payload } }),
            ),
          ).then(accepted),
        async () => close(),
      );
    },

    async consumer(server, queue, slots, listener) {
      const { call, close } = await channelTo(addressesOf(server).grpc, options);
      const { leaseJobs, completeJob } = wire.WorkerServiceService;
      const poll = () => ({ workerName: queue, functions: [queue], requestId: randomUUID() });
      const worker: PlainWorker = {
        async lease() {
          const asked = wire.LeaseJobsRequest.create({ ...poll(), wait: { seconds: WAIT_SECONDS } });
          const answer = await call(leaseJobs.path, leaseJobs.requestSerialize(asked));
          return leaseJobs.responseDeserialize(answer).assignments[0];
        },
        async complete({ jobId, leaseToken }) {
          const outcome = wire.CompleteJobRequest.create({ jobId, leaseToken, next: poll() });
          const answer = await call(completeJob.path, completeJob.requestSerialize(outcome));
          return completeJob.responseDeserialize(answer).next?.assignments[0];
        },
        close,
      };
      return consumerOf(worker, slots, listener);
    },
  };
}

/** `Put` of etcd, with a new key for each payload. */
export function etcdProducer({ options }: Sdk): Driver['producer'] {
  return async (address) => {
    const { call, close } = await channelTo(address, options);
    const put = (value: Buffer): Uint8Array =>
      new BinaryWriter()
        .tag(1, WireType.LengthDelimited)
        .string(randomUUID())
        .tag(2, WireType.LengthDelimited)
        .bytes(value)
        .finish();
    return singly(
      (payload, accepted) => void call('/etcdserverpb.KV/Put', put(payload)).then(accepted),
      async () => close(),
    );
  };
}

/** Returns a function for requests on connections that stay open. It resolves with the headers of the answer. */
function httpTo(server: string): {
  post(path: string, body?: Buffer): Promise<IncomingHttpHeaders>;
  close(): void;
} {
  const agent = new Agent({ keepAlive: true });
  const [host, port] = addressesOf(server).http.split(':');
  return {
    post: (path, body) =>
      new Promise((resolve, reject) => {
        request({ host, port, path: `/v1/${path}`, method: 'POST', agent }, (answer) => {
          if (answer.statusCode! >= 300) reject(new Error(`${path} returned ${answer.statusCode}`));
          answer.resume().on('end', () => resolve(answer.headers));
        })
          .on('error', reject)
          .end(body);
      }),
    close: () => agent.destroy(),
  };
}

export const httpDriver: Driver = {
  async producer(server, queue) {
    const { post, close } = httpTo(server);
    return singly(
      (payload, accepted) => void post(`submit/${queue}`, payload).then(accepted),
      async () => close(),
    );
  },

  async consumer(server, queue, slots, listener) {
    const { post, close } = httpTo(server);
    const jobOf = ({
      'gearmesh-job': jobId,
      'gearmesh-lease': lease,
    }: IncomingHttpHeaders): Held | undefined =>
      typeof jobId === 'string' ? { jobId, leaseToken: Number(lease) } : undefined;
    const worker: PlainWorker = {
      lease: () => post(`lease?function=${queue}&wait=${WAIT_SECONDS}s&once=${randomUUID()}`).then(jobOf),
      complete: ({ jobId, leaseToken }) =>
        post(`jobs/${jobId}/done?lease=${leaseToken}&next=${queue}&once=${randomUUID()}`).then(jobOf),
      close,
    };
    return consumerOf(worker, slots, listener);
  },
};
