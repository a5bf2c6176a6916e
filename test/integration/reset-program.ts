/** A program that aborts one call because a proxy has reset another one. It prints the codes of both errors. */
import { once } from 'node:events';
import { constants, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '../../src/sdk/client/index.js';

const streams = new Map<string, ServerHttp2Stream>();
const proxy = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
  stream.on('error', () => {}).resume();
  streams.set(headers[':path']!.split('/')[2]!, stream);
});
await once(proxy.listen(0, '127.0.0.1'), 'listening');
const client = new Client({ endpoints: `127.0.0.1:${(proxy.address() as AddressInfo).port}` });
const abort = new AbortController();
const calls = [
  client.submit('f', 'x').finally(() => abort.abort()),
  client.get('j', { signal: abort.signal }),
].map((call) => call.catch((error) => error.code));
while (!streams.has('SubmitStream') || !streams.has('GetJob')) await sleep(10);

// The reset arrives while the client has a write scheduled.
streams.get('SubmitStream')!.close(constants.NGHTTP2_INADEQUATE_SECURITY);
setImmediate(() => client.get('k').catch(() => {}));
const [codes] = await Promise.all([Promise.all(calls), once(streams.get('GetJob')!, 'close')]);
process.stdout.write(codes.join(), () => process.exit());
