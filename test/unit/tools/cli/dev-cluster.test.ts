import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { buildSync } from 'esbuild';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ENGINE_FLAGS } from '../../../../src/server/process/engine-flags.js';
import type { DevClusterOptions } from '../../../../src/tools/cli/dev/dev-cluster.js';
import { DevCluster } from '../../../../src/tools/cli/dev/dev-cluster.js';
import { freeDevPort } from '../../../support/ports.js';

const FAKE = fileURLToPath(new URL('./fake-node.mjs', import.meta.url));
const SOURCE = fileURLToPath(new URL('../../../../src/tools/cli/dev/dev-cluster.ts', import.meta.url));

let directory: string;
let lines: string[];
let onLine: () => void;
const clusters: DevCluster[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gearmesh-dev-test-'));
  lines = [];
  onLine = () => {};
});
afterEach(async () => {
  for (const cluster of clusters.splice(0)) {
    cluster.kill();
    await cluster.stop();
  }
  rmSync(directory, { recursive: true, force: true });
});

const options = async (more: Partial<DevClusterOptions> = {}): Promise<DevClusterOptions> => ({
  nodes: 2,
  basePort: await freeDevPort(2),
  directory,
  isTemporary: false,
  clusterName: 'test',
  entry: FAKE,
  environment: { PATH: process.env.PATH, GEARMESH_ID: 'other', GEARMESH_LOG_LEVEL: 'debug' },
  serverFlags: [],
  memoryBytes: null,
  restart: false,
  report: (line) => {
    lines.push(line);
    onLine();
  },
  signal: new AbortController().signal,
  ...more,
});

async function start(more: Partial<DevClusterOptions> = {}): Promise<DevCluster> {
  const cluster = await DevCluster.start(await options(more));
  clusters.push(cluster);
  return cluster;
}

/** Resolves with the first line that the cluster reports and that matches the pattern. */
function line(pattern: RegExp): Promise<string> {
  return new Promise((done) => {
    onLine = () => {
      const found = lines.find((l) => pattern.test(l));
      if (found !== undefined) done(found);
    };
    onLine();
  });
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

test('each node is a separate process with its own ports, data directory and command line', async () => {
  const base = await freeDevPort(2);
  const cluster = await start({ basePort: base, serverFlags: ['--log-level', 'warn'] });
  expect(cluster.nodes).toHaveLength(2);
  const [first, second] = cluster.nodes;
  expect(first).toMatchObject({
    id: 'n1',
    grpc: `127.0.0.1:${base}`,
    peer: `127.0.0.1:${base + 1}`,
    http: `127.0.0.1:${base + 2}`,
    gearman: `127.0.0.1:${base + 3}`,
    data_dir: join(directory, 'n1'),
  });
  expect(second!.grpc).toBe(`127.0.0.1:${base + 10}`);
  expect(first!.pid).not.toBe(second!.pid);
  expect(first!.args.slice(0, first!.args.indexOf('server'))).toEqual([
    process.execPath,
    ...ENGINE_FLAGS,
    ...process.execArgv,
    FAKE,
  ]);
  const commandLine = first!.args.slice(first!.args.indexOf('server')).join(' ');
  expect(commandLine).toBe(
    `server --id n1 --data-dir ${join(directory, 'n1')} --cluster-name test --listen-grpc 127.0.0.1:${base} ` +
      `--listen-peer 127.0.0.1:${base + 1} --listen-http 127.0.0.1:${base + 2} ` +
      `--listen-gearman 127.0.0.1:${base + 3} ` +
      `--peers n1=127.0.0.1:${base + 1},n2=127.0.0.1:${base + 11} --log-level warn`,
  );
  expect(readFileSync(join(directory, 'n1.log'), 'utf8')).toContain(commandLine);
});

test('nodes that share the memory of a container get a memory limit and matching heap flags', async () => {
  const cluster = await start({ memoryBytes: 512 * 2 ** 20, serverFlags: ['--memory-limit-bytes', '1GiB'] });
  const { args } = cluster.nodes[0]!;
  expect(args.slice(1, 3)).toEqual(['--max-old-space-size=320', '--max-semi-space-size=16']);
  expect(args.join(' ')).toMatch(/ --memory-limit-bytes 536870912 --memory-limit-bytes 1GiB$/);
});

test('a killed node stays down and does not affect the others', async () => {
  const cluster = await start();
  const [first, second] = cluster.nodes;
  process.kill(first!.pid, 'SIGKILL');
  expect(await line(/ended/)).toMatch(/^n1 \(pid \d+\) ended: SIGKILL/);
  expect(isRunning(second!.pid)).toBe(true);
});

test('a killed node is restarted with the same command line if the option restart is set', async () => {
  const cluster = await start({ restart: true });
  const node = cluster.nodes[0]!;
  const before = node.pid;
  process.kill(before, 'SIGKILL');
  await line(/restarting it/);
  await expect.poll(() => node.pid !== before && isRunning(node.pid)).toBe(true);
});

test('a node with wrong flags is not restarted', async () => {
  await expect(start({ restart: true, serverFlags: ['--unknown'] })).rejects.toThrow('failed to start');
});

test('stop ends all nodes', async () => {
  const cluster = await start();
  await cluster.stop();
  expect(cluster.nodes.map((n) => isRunning(n.pid))).toEqual([false, false]);
  expect(lines.some((l) => l.includes('ended'))).toBe(false);
});

test('the error for a node that fails to start contains the last lines of its log', async () => {
  const failed = DevCluster.start(await options({ serverFlags: ['--fail'] }));
  await expect(failed).rejects.toMatchObject({
    exit: 'FAILED',
    message: expect.stringMatching(/^node n[12] failed to start$/),
    hint: expect.stringContaining('cannot go on'),
  });
});

test('the error omits the log of earlier starts', async () => {
  writeFileSync(join(directory, 'n1.log'), 'the node is ready\n');
  const error = await start({ nodes: 1, serverFlags: ['--fail'] }).catch((thrown) => thrown);
  expect(error.hint).toContain('cannot go on');
  expect(error.hint).not.toContain('the node is ready');
});

test('a start with fewer nodes than the directory has is reported', async () => {
  for (const id of ['n1', 'n2', 'n3']) mkdirSync(join(directory, id));
  await start({ nodes: 1 });
  expect(lines).toEqual([`${directory} has the data of 3 nodes; if no majority starts, use --nodes 3`]);
});

test('the start fails with the number of a port that is in use', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as { port: number };
  const refused = DevCluster.start(await options({ basePort: port }));
  await expect(refused).rejects.toThrow(`port ${port} cannot be used`);
  server.close();
});

test.each([
  [{}, [], '100 true'],
  [{ GEARMESH_HEARTBEAT_MS: '20', GEARMESH_GROW_SEGMENTS: 'false' }, [], '20 false'],
  [{ GEARMESH_ELECTION_TIMEOUT_MS: '200' }, [], 'undefined true'],
  [{}, ['--election-timeout-ms=200'], 'undefined true'],
  [{}, ['--config', 'node.yaml'], 'undefined undefined'],
])(
  'with the variables %j and the flags %j, the variables of the heartbeat and of grow-segments are %s',
  async (environment, serverFlags, value) => {
    await start({ nodes: 1, environment, serverFlags });
    expect(readFileSync(join(directory, 'n1.log'), 'utf8')).toContain(`defaults: ${value}\n`);
  },
);

test('a temporary directory is deleted after a stop, and after a failed start', async () => {
  await (await start({ isTemporary: true })).stop();
  expect(existsSync(directory)).toBe(false);
  const failed = start({ isTemporary: true, serverFlags: ['--fail'] });
  await expect(failed).rejects.toMatchObject({ hint: expect.stringMatching(/^[^/]*log:\n.*cannot go on/s) });
  expect(lines.join()).not.toContain(directory);
  expect(existsSync(directory)).toBe(false);
});

test.each([
  { end: 'SIGKILL', isTemporary: false },
  { end: 'SIGHUP', isTemporary: false },
  { end: 'SIGHUP', isTemporary: true },
  { end: 'an error', isTemporary: false },
  { end: 'an error', isTemporary: true },
] as const)(
  'nodes stop when $end ends their parent; their data is deleted: $isTemporary',
  async ({ end, isTemporary }) => {
    const script = join(directory, 'parent.mjs');
    const bundle = join(directory, 'dev-cluster.mjs');
    buildSync({
      entryPoints: [SOURCE],
      outfile: bundle,
      bundle: true,
      platform: 'node',
      format: 'esm',
      banner: {
        js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
      },
    });
    const { report: _, signal: __, ...plain } = await options({ isTemporary });
    writeFileSync(
      script,
      `import { DevCluster } from ${JSON.stringify(pathToFileURL(bundle).href)};
     const cluster = await DevCluster.start({ ...${JSON.stringify(plain)}, report() {}, signal: new AbortController().signal });
     console.log(JSON.stringify(cluster.nodes.map((n) => n.pid)));
     process.stdin.on('data', () => Promise.reject(new Error('sudden')));`,
    );
    const parent = spawn(process.execPath, [script], { stdio: ['pipe', 'pipe', 'ignore'] });
    const [output] = (await once(parent.stdout, 'data')) as [Buffer];
    const pids = JSON.parse(output.toString()) as number[];
    expect(pids.map(isRunning)).toEqual([true, true]);
    if (end === 'an error') parent.stdin.write('fail');
    else parent.kill(end);
    expect(await once(parent, 'exit')).toEqual(end === 'an error' ? [1, null] : [null, end]);
    await expect.poll(() => pids.map(isRunning)).toEqual([false, false]);
    expect(existsSync(directory)).toBe(!isTemporary);
  },
);
