/** Goal: both images work as their Dockerfiles and the manual describe. run.sh builds them, and starts this program. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { credentials, Client as GrpcClient, getChannelzServiceDefinition } from '@grpc/grpc-js';
import { parse } from 'yaml';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { ENTRY, ROOT } from '../support/root.js';

interface Config {
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly Healthcheck: { readonly Test: readonly string[] };
}

type Environment = Readonly<Record<string, string>>;

const folder = process.argv[2]!;
const buildah = (...args: string[]): string => execFileSync('buildah', args, { encoding: 'utf8' }).trim();

function passed(check: string): void {
  process.stdout.write(`ok: ${check}\n`);
}

/** buildah runs a command with the user and the environment of the image, but without its entry point, as "kubectl exec" does. */
class Container {
  readonly config: Config;
  /** The root of the container on this machine. */
  readonly root: string;
  readonly #flags: readonly string[];

  constructor(image: string, environment: Environment = {}) {
    const name = buildah('from', '--pull-never', image);
    this.config = (
      JSON.parse(buildah('inspect', '--type=image', image)) as { Docker: { config: Config } }
    ).Docker.config;
    this.root = buildah('mount', name);
    const variables = Object.entries(environment).map(([key, value]) => `--env=${key}=${value}`);
    this.#flags = ['run', ...variables, name, '--'];
  }

  exec(...words: readonly string[]): { readonly code: number | null; readonly output: string } {
    const done = spawnSync('buildah', [...this.#flags, ...words], { encoding: 'utf8', timeout: WAIT_MS });
    return { code: done.status, output: done.stdout + done.stderr };
  }

  /** Returns the output of a command that must succeed. */
  output(...words: readonly string[]): string {
    const { code, output } = this.exec(...words);
    assert.equal(code, 0, `${words.join(' ')}: ${output}`);
    return output;
  }

  isHealthy(): boolean {
    return this.exec(...this.config.Healthcheck.Test.slice(1)).code === 0;
  }

  /** Starts the entry point, and resolves once the health check succeeds. */
  async start(...args: readonly string[]) {
    const { Entrypoint, Cmd } = this.config;
    const command = ['sh', '-c', 'echo "pid $$"; exec "$@"', 'sh', ...Entrypoint, ...Cmd, ...args];
    const child = spawn('buildah', [...this.#flags, ...command], { stdio: ['ignore', 'pipe', 'pipe'] });
    const ended = once(child, 'close');
    let log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes: Buffer) => (log += bytes));
    await until(WAIT_MS, () => child.exitCode !== null || (/^pid \d+$/m.test(log) && this.isHealthy()));
    assert.equal(child.exitCode, null, log);
    const pid = Number(/^pid (\d+)$/m.exec(log)![1]);
    return {
      log: (): string => log,
      uid: /^Uid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1],
      stop: async (): Promise<void> => {
        process.kill(pid, 'SIGTERM');
        assert.deepEqual(await ended, [0, null], log);
        assert.equal(this.isHealthy(), false);
      },
    };
  }
}

/** A container of a node, in which the user can write only to the volume, as with a read-only root. */
function nodeContainer(environment: Environment): Container {
  const container = new Container('gearmesh', environment);
  execFileSync('chmod', ['555', ...['tmp', 'var/tmp', 'run/lock'].map((path) => join(container.root, path))]);
  const writable = container.exec('find', '/', '-xdev', '-type', 'd', '-writable').output;
  assert.deepEqual(writable.match(/^\/(?!dev|proc|sys)\S*$/gm), ['/data']);
  return container;
}

const ready = (): Promise<void> =>
  until(WAIT_MS, async () => (await fetch('http://127.0.0.1:7732/readyz')).ok);

/** grpc-js reads the proto of channelz from a file in the bundle. */
async function askChannelz(): Promise<void> {
  const { path, requestSerialize, responseDeserialize } = getChannelzServiceDefinition().GetServers!;
  const client = new GrpcClient('127.0.0.1:7730', credentials.createInsecure());
  const error = await new Promise((resolve) => {
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, resolve);
  });
  client.close();
  assert.equal(error, null);
}

async function runJobAtAgent(node: Container): Promise<void> {
  const container = new Container('gearmesh-agent');
  const file = 'functions:\n  who: { run: [/usr/bin/id, -un], as: www-data }\n';
  writeFileSync(join(container.root, 'etc/gearmesh/agent.yaml'), file, { mode: 0o644 });
  const agent = await container.start();
  assert.match(node.output('gearmesh', 'submit', 'who', 'x', '--wait'), /^www-data$/m);
  await agent.stop();
  passed('the agent is healthy, runs a job as another user, and stops with SIGTERM');
}

/** Returns the flags of `gearmesh server` in the manual's `docker run`. */
function flagsOfManual(): string[] {
  const page = readFileSync(join(ROOT, 'docs/operating/deployment.md'), 'utf8');
  return /docker run .*\\\n +gearmesh server (.+)/.exec(page)![1]!.split(' ');
}

/** A call through a published port does not arrive on loopback. */
async function callFromOutside(): Promise<void> {
  const host = '192.0.2.1';
  execFileSync('ip', ['address', 'add', host, 'dev', 'lo']);
  const answer = await fetch(`http://${host}:7732/v1/submit/outside`, { method: 'POST', body: 'x' });
  assert.ok(answer.ok, await answer.text());
  assert.match(
    execFileSync('gearadmin', ['--host', host, '--status'], { encoding: 'utf8' }),
    /^outside\t1\t/m,
  );
}

async function runPlainNode(): Promise<void> {
  const container = nodeContainer({ GEARMESH_MEMORY_LIMIT_BYTES: '512MiB' });
  const refused = container.exec(...container.config.Entrypoint, ...container.config.Cmd);
  assert.notEqual(refused.code, 0);
  assert.match(refused.output, /--insecure/);
  passed('the node does not start without a certificate or --insecure');

  const node = await container.start(...flagsOfManual());
  await ready();
  assert.equal(node.uid, '10001');
  assert.match(node.log(), /"heapFlags":".*--max-semi-space-size=16"/);
  assert.equal((await fetch('http://127.0.0.1:7732/')).status, 200);
  await askChannelz();
  passed('the node runs as its user, sizes its heap, and serves the dashboard and channelz');
  await callFromOutside();
  passed('the node of the manual serves HTTP and Gearman beyond loopback');
  await runJobAtAgent(container);
  await node.stop();
  passed('the node stops with SIGTERM, and its health check then fails');
}

/** Returns the variables with which a pod finds its files. test/kubernetes checks that the chart and the base have the same ones. */
function podEnvironment(): Environment {
  const { env } = parse(readFileSync(join(ROOT, 'k8s/base/statefulset.yaml'), 'utf8')).spec.template.spec
    .containers[0] as { env: readonly { name: string; value?: string }[] };
  return Object.fromEntries(
    env.flatMap(({ name, value }) => (value?.startsWith('/') ? [[name, value]] : [])),
  );
}

async function runSecureNode(): Promise<void> {
  const secrets = join(folder, 'secrets');
  const hosts = 'nodes=*.gearmesh-peers.gearmesh.svc,gearmesh';
  execFileSync(process.execPath, [ENTRY, 'certs', 'create', secrets, '--node', hosts]);
  execFileSync(process.execPath, [ENTRY, 'access', 'secret', join(secrets, 'admin.token')]);
  const mounted = {
    'tls/ca.crt': 'ca.crt',
    'tls/tls.crt': 'nodes.crt',
    'tls/tls.key': 'nodes.key',
    'admin/token': 'admin.token',
  };
  const container = nodeContainer(podEnvironment());
  for (const [path, name] of Object.entries(mounted)) {
    const file = join(container.root, 'run/gearmesh', path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, readFileSync(join(secrets, name)), { mode: 0o440 });
    chownSync(file, 0, 10_001);
  }
  const node = await container.start();
  await ready();
  container.output('gearmesh', 'submit', 'waiting', 'x', '--background');
  assert.match(container.output('gearmesh', 'status'), /waiting/);
  const anonymous = container.exec('env', '-u', 'GEARMESH_TOKEN_FILE', 'gearmesh', 'status');
  assert.notEqual(anonymous.code, 0);
  assert.match(anonymous.output, /credential|token/i);
  await node.stop();
  passed('"gearmesh status" works with the certificates, the token and the variables of a pod');
}

await runPlainNode();
await runSecureNode();
