/** Goal: the SDK works on plain gRPC if a version of grpc-js changes the private parts that the SDK uses. */
import { execFile } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
});
afterAll(() => cluster.remove());

/** Each change is a list of replacements in the files of grpc-js, all of which must apply. */
const CHANGES = {
  'the method has another name': [['_createSecureConnector', '_createConnector']],
  'the connector has other methods': [
    ['    connect(socket) {', '    open(socket) {'],
    ['secureConnector.connect(', 'secureConnector.open('],
  ],
  'the result has other fields': [
    ['socket,\n                    secure: false', 'stream: socket, secure: false'],
    ['secureConnectResult.socket', 'secureConnectResult.stream'],
  ],
};

const program = (change: string[][]): string => `
  import Module from 'node:module';
  const change = ${JSON.stringify(change)}, applied = new Set(), { _compile } = Module.prototype;
  Module.prototype._compile = function (text, file, ...more) {
    for (const [old, next] of file.includes('grpc-js') ? change : []) {
      if (text.includes(old)) applied.add(old);
      text = text.replaceAll(old, next);
    }
    return _compile.call(this, text, file, ...more);
  };
  const { Client } = await import('${pathToFileURL(ROOT)}/dist/src/sdk/client/index.js');
  const { Worker } = await import('${pathToFileURL(ROOT)}/dist/src/sdk/worker/index.js');
  const endpoints = '${cluster.endpoints}';
  const worker = new Worker({ endpoints }).handle('f', () => 'done');
  const client = new Client({ endpoints });
  await worker.start();
  console.log(await (await client.run('f', '').result).text(), applied.size === change.length);
  await Promise.all([worker.stop(), client.close()]);`;

it.each(Object.entries(CHANGES))('a job runs if %s', async (_, change) => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    program(change),
  ]);
  expect(stdout).toBe('done true\n');
});
