import { Readable } from 'node:stream';
import { expect } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';

/** Sizes of payloads, bytes: small, in a message of several HTTP/2 frames, and uploaded. */
const SIZES = [10, 520 << 10, 10, 300 << 10, 200 << 10, 10, 10];

/**
 * Submits jobs of one function and key with each call and each size, without waiting in between, and checks the order in which
 * the cluster has accepted them. The function must have no worker.
 */
export async function expectOrderOfSubmissions(client: Client, fn: string, key?: string): Promise<void> {
  const options = { key };
  const run = async (payload: string | Readable): Promise<void> => {
    const followed = client.run(fn, payload, options);
    await followed[Symbol.asyncIterator]().next();
    followed.close();
  };
  const calls: [isForeground: boolean, (text: string) => Promise<unknown>][] = [
    [true, run],
    [true, run],
    [false, (text) => client.submit(fn, text, options)],
    [true, (text) => run(Readable.from([text]))],
    [false, (payload) => client.submitMany([{ function: fn, payload, key }])],
    [false, (text) => client.submit(fn, Readable.from([text]), options)],
    [true, run],
    [
      false,
      (payload) =>
        client.submitMany([{ function: fn, payload: payload.slice(0, 9), key }], { allOrNothing: true }),
    ],
  ];
  const count = calls.length * SIZES.length;
  const numbers = Array.from({ length: count }, (_, i) => i);
  await Promise.all(numbers.map((i) => calls[i % calls.length]![1](`${i}`.padEnd(SIZES[i % SIZES.length]!))));
  const accepted: [number, boolean][] = [];
  for await (const job of client.list({ function: fn, view: 'full' })) {
    const parts: Uint8Array[] = [job.payload];
    if (job.payloadBlob !== undefined)
      for await (const part of client.download(job.id, 'payload')) parts.push(part);
    accepted.push([Number(Buffer.concat(parts).toString()), job.foreground]);
  }
  expect(accepted).toEqual(numbers.map((i) => [i, calls[i % calls.length]![0]]));
}
