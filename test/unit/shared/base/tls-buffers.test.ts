/** Goal: a connection with TLS keeps few bytes in memory, in both directions, and loses none. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { Budget } from '../../../../src/shared/base/budget.js';
import { TlsWrites } from '../../../../src/shared/base/transit/tls-writes.js';
import { stopReads } from '../../../../src/shared/base/wire/read-ahead.js';
import { SeededRandom } from '../../../simulator/random.js';
import { TestCertificates } from '../../../support/certificates.js';

const KIB = 1024;
const certificates = new TestCertificates();
const ca = await certificates.ca();
const { cert, key } = await ca.node('n1');
afterAll(() => certificates.remove());

async function pair(): Promise<{ served: TLSSocket; client: TLSSocket }> {
  const server = createServer({ cert, key }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, ca: ca.cert });
  const [served] = await once(server, 'secureConnection');
  server.close();
  onTestFinished(() => void client.destroy());
  return { served: served.on('error', () => {}), client };
}

/** Returns the sizes of the writes that reach TLS. */
function writesOf(socket: TLSSocket): number[] {
  const sizes: number[] = [];
  const { _write: write, _writev: writev } = socket;
  socket._write = (chunk, ...rest) => {
    sizes.push(chunk.length);
    write.call(socket, chunk, ...rest);
  };
  socket._writev = (chunks, done) => {
    sizes.push(chunks.reduce((sum, { chunk }) => sum + chunk.length, 0));
    writev!.call(socket, chunks, done);
  };
  return sizes;
}

it.each([1, 2, 3, 4, 5, 6])(
  'seed %i: any writes arrive whole, in pieces that fit the share',
  async (seed) => {
    const random = new SeededRandom(seed);
    const share = new Budget(seed % 2 === 0 ? 0 : 64 * KIB);
    const { served, client } = await pair();
    const sizes = writesOf(served);
    new TlsWrites(share).divide(served);
    const sent: Buffer[] = [];
    const received = client.toArray();
    for (let round = 0; round < 10; round++) {
      served.cork();
      let written: Promise<unknown> = Promise.resolve();
      for (let left = 1 + random.below(4); left > 0; left--) {
        const length = [0, 1, 16 * KIB, 16 * KIB + 1, 50_000, random.below(300 * KIB)][random.below(6)]!;
        const chunk = random.below(4) === 0 ? 'é'.repeat(length) : Buffer.from(random.bytes(length));
        sent.push(Buffer.from(chunk));
        written = new Promise((resolve) => served.write(chunk, resolve));
      }
      served.uncork();
      await written;
    }
    served.end();
    await once(served.resume(), 'close');
    expect(Buffer.concat(await received).equals(Buffer.concat(sent))).toBe(true);
    expect(Math.max(...sizes)).toBe(Math.max(16 * KIB, share.max));
    expect(share.used).toBe(0);
  },
);

it('a connection gets large pieces again when another one has closed', async () => {
  const writes = new TlsWrites(new Budget(256 * KIB));
  const [first, second] = [await pair(), await pair()];
  const sizes = writesOf(second.served);
  const send = ({ served }: typeof first) =>
    new Promise((resolve) => served.write(Buffer.alloc(256 * KIB), resolve)).then(
      () => sizes.splice(0).length,
    );
  for (const { served, client } of [first, second]) {
    writes.divide(served);
    client.resume();
  }
  await send(first);
  expect(await send(second)).toBe(16);
  await once(first.served.destroy(), 'close');
  expect(await send(second)).toBe(1);
});

it('a socket whose reads are stopped does not fill its buffer, and continues afterwards', async () => {
  const { served, client } = await pair();
  const other = await pair();
  let startReads = (): void => {};
  const first = new Promise<Buffer>((resolve) =>
    served.once('data', (bytes: Buffer) => {
      startReads = stopReads(served.pause());
      resolve(bytes);
    }),
  );
  // One record, so that the first read cannot contain more.
  client.write('x');
  await first;
  client.end(Buffer.alloc(40 * KIB));
  await once(client, 'finish');
  // Bytes that were sent later on another connection show that these have arrived.
  other.client.write('x');
  await once(other.served, 'data');
  expect(served.readableLength).toBe(0);
  startReads();
  expect(Buffer.concat(await served.toArray())).toHaveLength(40 * KIB);
});
