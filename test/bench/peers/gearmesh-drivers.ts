import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { connect } from 'node:http2';
import { join } from 'node:path';
import { SubmitJobRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import type { Driver, Producer } from './driver.js';

export interface Sdk {
  /** The folder from which the SDK is loaded. */
  readonly checkout: string;
  /** For clients and workers. They must survive JSON. */
  readonly options: object;
}

/** Gearmesh with the SDK of a built checkout. Servers are given as `GRPC HTTP`, their two addresses. */
export function sdkDriver({ checkout, options }: Sdk): Driver {
  const load = (name: string) => import(join(checkout, 'dist/src', name, 'index.js'));
  return {
    async producer(server, queue) {
      const { Client }: typeof import('../../../src/sdk/client/index.js') = await load('client');
      const client = new Client({ ...options, endpoints: [addressesOf(server).grpc] });
      // The SDK opens its stream at the first submission. The node rejects this one.
      await client.submit('x'.repeat(300), '').catch(() => {});
      return singly(
        (payload, accepted) => void client.submit(queue, payload).then(accepted),
        () => client.close(),
      );
    },

    async consumer(server, queue, concurrency, listener) {
      const { Worker }: typeof import('../../../src/sdk/worker/index.js') = await load('worker');
      const worker = new Worker({ ...options, endpoints: [addressesOf(server).grpc], concurrency });
      worker.handle(queue, () => {
        listener.started();
        listener.done();
      });
      await worker.start();
      return { settle: async () => {}, close: async () => void (await worker.stop()) };
    },
  };
}

const SUBMIT_JOB = {
  ':method': 'POST',
  ':path': '/gearmesh.v1.JobService/SubmitJob',
  'content-type': 'application/grpc',
  te: 'trailers',
};

/** One call of `SubmitJob` for each job, as a generated stub makes it. */
export const stubProducer: Driver['producer'] = async (server, queue) => {
  const session = connect(`http://${addressesOf(server).grpc}`);
  await once(session, 'connect');
  return singly(
    (payload, accepted) => {
      const message = SubmitJobRequest.fromPartial({ job: { function: queue, payload } });
      const body = SubmitJobRequest.encode(message).finish();
      const frame = Buffer.concat([Buffer.alloc(5), body]);
      frame.writeUInt32BE(body.length, 1);
      const check = (headers: NodeJS.Dict<unknown>): void => {
        if (headers['grpc-status'] === '0') accepted();
        else if ('grpc-status' in headers) throw new Error(`SubmitJob failed: ${headers['grpc-message']}`);
      };
      session.request(SUBMIT_JOB).on('response', check).on('trailers', check).resume().end(frame);
    },
    async () => session.close(),
  );
};

/** One request of the HTTP API for each job, on a connection that stays open. */
export const httpProducer: Driver['producer'] = async (server, queue) => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const url = new URL(`http://${addressesOf(server).http}/v1/submit/${queue}`);
  return singly(
    (payload, accepted) => {
      request(url, { method: 'POST', agent }, (response) => {
        if (response.statusCode! >= 300) throw new Error(`${url} returned ${response.statusCode}`);
        response.resume().on('end', accepted);
      }).end(payload);
    },
    async () => agent.destroy(),
  );
};

function addressesOf(server: string): { grpc: string; http: string } {
  const [grpc, http] = server.split(' ') as [string, string];
  return { grpc, http };
}

function singly(submit: Producer['submit'], close: Producer['close']): Producer {
  const submitMany = (): never => {
    throw new Error('this driver has no batches');
  };
  return { submit, submitMany, close };
}
