import { once } from 'node:events';
import { get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { serveRegistry } from '../../../../src/server/metrics/metrics-port.js';

const BROWSER = { 'accept-language': 'en' };

test.each([
  [{ ...BROWSER, host: 'page.example:9100' }, 403],
  [{ ...BROWSER, host: '127.0.0.1.page.example' }, 403],
  [{ ...BROWSER, host: 'localhost:9100' }, 200],
  [{ ...BROWSER, host: '[::1]:9100' }, 200],
  [{ host: 'web1.example:9100' }, 200],
])('the metrics of the agent and the relay answer %j with %i', async (headers, status) => {
  const server = await serveRegistry({ host: '127.0.0.1', port: 0 }, async () => new Registry());
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const [response] = await once(get(`http://127.0.0.1:${port}/metrics`, { headers }), 'response');
  expect(response.statusCode).toBe(status);
});
