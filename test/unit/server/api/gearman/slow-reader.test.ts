/**
 * Goal: a slow client is disconnected only if it stops reading. The tests use a Unix socket, because its kernel buffer is small
 * and does not grow. The gateway must therefore write more bytes for each part that the client reads, and so notices the
 * progress.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DEFAULT_GEARMAN_LIMITS } from '../../../../../src/server/api/gearman/limits.js';
import { PACKET_TYPE, packet, REQUEST_MAGIC } from '../../../../../src/server/api/gearman/packets.js';
import { openTestTerminator, TestCertificates } from '../../../../support/certificates.js';
import { seeServer } from '../../../../support/listening.js';
import { GatewayFixture } from './gateway-fixture.js';

const ANSWER_BYTES = 12 << 20;
const PART_BYTES = 2 << 20;
const { slowReaderMs } = DEFAULT_GEARMAN_LIMITS;

/** Requests a long answer and waits for its first bytes. `accepted` is the gateway's end of the connection. */
async function requestLongAnswer(isTls: boolean) {
  const certificates = new TestCertificates();
  const ca = await certificates.ca();
  const { certFile, keyFile } = await ca.node('n1');
  const terminator = await openTestTerminator(isTls ? { cert: certFile, key: keyFile } : {});
  const path = join(certificates.folder, 'socket');
  const listener = createServer({ allowHalfOpen: true }).listen(path);
  const fixture = new GatewayFixture({
    terminator: terminator.gearman,
    limitConnections: seeServer((server) =>
      listener.on('connection', (socket) => server.emit('connection', socket)),
    ),
  });
  fixture.node.settingsNow.payloadBytesMax = ANSWER_BYTES;
  const client = isTls ? connectTls({ path, ca: ca.cert }) : connect(path);
  const [accepted] = (await once(listener, 'connection')) as [Socket];
  onTestFinished(() => {
    client.destroy();
    accepted.destroy();
    listener.close();
    terminator.close();
    certificates.remove();
  });
  client.write(packet(REQUEST_MAGIC, PACKET_TYPE.ECHO_REQ, [Buffer.alloc(ANSWER_BYTES)]));
  await once(client, 'readable');
  return { client, accepted, clock: fixture.clock };
}

async function readPart(client: Socket): Promise<void> {
  let bytes = 0;
  for await (const chunk of client.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes >= PART_BYTES) return;
  }
}

describe.each([false, true])('a client with a long answer (TLS: %s)', (isTls) => {
  it('stays connected while it reads slowly', async () => {
    const { client, accepted, clock } = await requestLongAnswer(isTls);
    for (let part = 0; part < 4; part++) {
      await readPart(client);
      clock.advance(slowReaderMs);
      expect(accepted.destroyed).toBe(false);
    }
    await readPart(client);
    expect(accepted.destroyed).toBe(false);
  });

  it('is disconnected when it stops reading', async () => {
    const { client, accepted, clock } = await requestLongAnswer(isTls);
    await readPart(client);
    clock.advance(2 * slowReaderMs);
    await expect.poll(() => accepted.destroyed, { timeout: 30_000 }).toBe(true);
  });
});

// Without TLS: a paused TLS client of Node.js loses its input when it closes its side.
it('a client that closes its side and then reads slowly gets the whole answer', async () => {
  const { client, clock } = await requestLongAnswer(false);
  client.end();
  let bytes = 0;
  for await (const chunk of client) {
    const endsPart = (bytes % PART_BYTES) + chunk.length >= PART_BYTES;
    bytes += chunk.length;
    if (endsPart) clock.advance(slowReaderMs);
  }
  expect(bytes).toBeGreaterThan(ANSWER_BYTES);
});
