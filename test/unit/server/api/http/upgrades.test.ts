/** Goal: a refused WebSocket cannot keep its connection open, although Node.js no longer watches that connection. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import { connect } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createHttpServer } from '../../../../../src/server/api/http/index.js';
import { SILENT_LOG } from '../../../../../src/shared/base/log.js';
import { systemClock } from '../../../../../src/shared/base/time/system-clock.js';
import { plainPort } from '../../../../../src/shared/tls/plain-port.js';
import { testGate } from '../../../../support/access.js';
import { seeServer } from '../../../../support/listening.js';
import { FakeNode } from '../grpc/fake-node.js';

/** More than the buffers of a connection can hold. */
const ANSWER_BYTES = 32 << 20;

it.each([
  ['a foreign origin', 'Origin: null'],
  ['an invalid handshake', 'Sec-WebSocket-Key: invalid'],
])('closes the connection after %s, also if the client reads nothing', async (_, header) => {
  const api = new FakeNode();
  const gate = testGate(api);
  let listener!: Server;
  const server = createHttpServer({
    api,
    gate,
    terminator: plainPort(),
    metrics: { contentType: 'text/plain', text: async () => 'x'.repeat(ANSWER_BYTES) },
    dashboard: { live: { open: vi.fn(), close: vi.fn() }, directory: '' },
    clock: systemClock,
    listen: { host: '127.0.0.1', port: 0 },
    log: SILENT_LOG,
    limits: { closeMs: 20 },
    limitConnections: seeServer((created) => {
      listener = created as Server;
    }),
  });
  await server.listen();
  const client = connect(server.port, '127.0.0.1').on('error', () => {});
  onTestFinished(async () => {
    client.destroy();
    await server.close();
    gate.close();
  });
  client.write('GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await once(client, 'readable');
  client.write(
    `GET /live HTTP/1.1\r\nHost: localhost\r\nConnection: upgrade\r\nUpgrade: websocket\r\n${header}\r\n\r\n`,
  );
  const [, socket] = await once(listener, 'upgrade');
  await expect.poll(() => socket.destroyed, { timeout: 10_000 }).toBe(true);
});
