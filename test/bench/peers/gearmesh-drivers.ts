import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Driver, Producer } from './driver.js';

export interface Sdk {
  /** The folder from which the SDK is loaded. */
  readonly checkout: string;
  /** For clients and workers. They must survive JSON. */
  readonly options: {
    readonly tls?: { readonly ca?: string };
    readonly token?: string;
    readonly transport?: 'grpc';
  };
}

/** Gearmesh with the SDK of a built checkout. Servers are given as `GRPC HTTP`, their two addresses. */
export function sdkDriver({ checkout, options }: Sdk): Driver {
  const load = (name: string) =>
    import(createRequire(join(checkout, 'package.json')).resolve(`gearmesh/${name}`));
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

export function addressesOf(server: string): { grpc: string; http: string } {
  const [grpc, http] = server.split(' ') as [string, string];
  return { grpc, http };
}

export function singly(submit: Producer['submit'], close: Producer['close']): Producer {
  const submitMany = (): never => {
    throw new Error('this driver has no batches');
  };
  return { submit, submitMany, close };
}
