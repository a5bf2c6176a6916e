/**
 * Goal: the clients that openapi-generator makes from the OpenAPI document, with its default settings, run and lease jobs, and never
 * return anything else as a result. They reach the node through a proxy that adds fields to its responses, as a later release would.
 *
 * @module-tag long/stubs
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CliProcess } from '../support/cli.js';
import { maven, QUICK_JVM } from '../support/java.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';
import { lacksProgram } from '../support/required.js';
import { ROOT } from '../support/root.js';

const VERSION = '7.27.0';
const PROGRAMS = join(ROOT, 'test/compat/generated');
const BUILD_MS = 600_000;

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, no_proxy: '127.0.0.1', PYTHONPATH: '.:packages' };
  return (await promisify(execFile)(program, args, { cwd, env, maxBuffer: 64 << 20 })).stdout;
}

/** Each builds the generated client in its folder, and returns the command that runs the program. */
const BUILDS: Record<string, (folder: string) => Promise<[string, ...string[]]>> = {
  async java(folder) {
    await maven(folder, ['dependency:build-classpath', '-Dmdep.outputFile=jars', '-DincludeScope=compile']);
    const path = `classes:${readFileSync(join(folder, 'jars'), 'utf8').trim()}`;
    const options = ['-parameters', '-cp', path, '-sourcepath', 'src/main/java', '-d', 'classes'];
    await run(folder, 'javac', ...options, join(PROGRAMS, 'Main.java'));
    return ['java', ...QUICK_JVM, '-cp', path, 'Main'];
  },
  async python(folder) {
    await run(folder, 'python3', '-m', 'pip', 'install', '--target', 'packages', '-r', 'requirements.txt');
    return ['python3', join(PROGRAMS, 'main.py')];
  },
  ruby: async () => ['ruby', '-I', 'lib', join(PROGRAMS, 'main.rb')],
};

/** Adds a field to each object in the JSON of the API. A result has the header `Content-Disposition`. */
function laterNode(address: string): Server {
  return createServer((call, answer) => {
    const { method, headers } = call;
    const forwarded = request(`http://${address}${call.url}`, { method, headers }, async (response) => {
      const { statusCode, headers: named, rawHeaders } = response;
      const isOfApi = named['content-type'] === 'application/json' && !('content-disposition' in named);
      const sent = await buffer(response);
      const body = isOfApi ? Buffer.from(`${sent}`.replaceAll('{"', '{"added_later":"1","')) : sent;
      const sized = rawHeaders.map((one, at) =>
        rawHeaders[at - 1] === 'Content-Length' ? `${body.length}` : one,
      );
      answer.writeHead(statusCode!, sized).end(body);
    });
    call.pipe(forwarded);
  });
}

describe.skipIf(['mvn', 'python3', 'ruby'].some(lacksProgram))('a client of openapi-generator', () => {
  let cluster: RealCluster;
  let worker: CliProcess;
  let proxy: Server;

  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
    const node = cluster.node('n1');
    worker = new CliProcess(['work', 'echo', '--endpoint', node.grpc, '--', 'cat']);
    proxy = laterNode(node.http);
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const artifact = `-Dartifact=org.openapitools:openapi-generator-cli:${VERSION}`;
    await maven(cluster.directory, ['dependency:copy', artifact, '-DoutputDirectory=.']);
  }, BUILD_MS);

  afterAll(async () => {
    proxy?.close().closeAllConnections();
    await worker?.stop();
    await cluster?.remove();
  });

  it.each(Object.keys(BUILDS))(
    'for %s runs, awaits and leases jobs',
    { timeout: BUILD_MS },
    async (language) => {
      const generate = [
        'generate',
        '-i',
        join(ROOT, 'docs/reference/openapi.json'),
        '-g',
        language,
        '-o',
        language,
      ];
      await run(
        cluster.directory,
        'java',
        ...QUICK_JVM,
        '-jar',
        `openapi-generator-cli-${VERSION}.jar`,
        ...generate,
      );
      const folder = join(cluster.directory, language);
      const command = await BUILDS[language]!(folder);
      const output = await run(folder, ...command, `127.0.0.1:${(proxy.address() as AddressInfo).port}`);

      const http = new PlainHttp(`http://${cluster.node('n1').http}`);
      const jobs = async (filter: string) =>
        (await http.call(`GET jobs?${filter}`)).json.jobs as { id: string }[];
      const [unfinished] = await jobs(`function=${language}`);
      expect(output.trimEnd().split('\n')).toEqual([
        'json {"to":"ada"}',
        `binary ${Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString('hex')}`,
        `unfinished 409 ${unfinished?.id}`,
        `leased ${unfinished?.id} succeeded application/json`,
        'meta 1 & 7|a=b, c',
        'reported true next',
      ]);
      expect(await jobs(`key=${language}`)).toMatchObject([{ content_type: 'application/json' }]);
    },
  );
});
