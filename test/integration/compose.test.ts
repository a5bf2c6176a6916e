// @module-tag long
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { compose, mountsOf, PREPARATIONS, type Service } from '../support/compose.js';
import { httpRequest } from '../support/http-request.js';
import { freePorts } from '../support/ports.js';
import { whyNoPromtool } from '../support/promtool.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { ENTRY, ROOT } from '../support/root.js';

/**
 * Goal: the commands of deploy/compose.yaml start a protected cluster that Prometheus can scrape. The services run as processes
 * of one user on loopback, and each volume is a folder.
 */
const NODES = ['n0', 'n1', 'n2'];

describe('the services of deploy/compose.yaml', () => {
  const root = mkdtempSync(join(tmpdir(), 'gearmesh-compose-'));
  const deploy = join(root, 'deploy');
  const started: { child: ChildProcess; ended: Promise<unknown> }[] = [];
  let ports: number[];

  /** Replaces addresses such as n1:7730 by addresses on loopback. */
  const onLoopback = (text: string): string =>
    text.replace(
      /n(\d):773(\d)/g,
      (_, node: string, port: string) => `127.0.0.1:${ports[3 * Number(node) + Number(port)]}`,
    );

  /** Replaces the addresses, and the paths in the container of the service. */
  const onHost = (service: Service, text: string): string =>
    onLoopback(text).replace(/\/[\w./-]+/g, (path) => {
      const mount = mountsOf(service).find(({ target }) => path.startsWith(target));
      return mount === undefined ? path : join(deploy, mount.source, path.slice(mount.target.length));
    });

  /** Starts a program of the service. Resolves with its output when it has ended. */
  function start(service: Service, program: string, args: readonly string[]): Promise<string> {
    const env = { ...process.env };
    for (const [name, value] of Object.entries(service.environment ?? {})) env[name] = onHost(service, value);
    const words = args.map((word) => (word === ENTRY ? word : onHost(service, word)));
    const child = spawn(program, words, { env });
    const output = Promise.all([child.stdout, child.stderr].map(readAll)).then((texts) => texts.join(''));
    started.push({ child, ended: once(child, 'close') });
    return output;
  }

  /** Runs the service grant-prometheus, and returns its output. */
  function grant(): Promise<string> {
    const service = compose.services['grant-prometheus']!;
    return start(service, process.execPath, [ENTRY, ...service.command]);
  }

  async function status(url: string): Promise<number> {
    const ca = readFileSync(join(deploy, 'secrets/ca.crt'));
    return (await httpRequest(onLoopback(url), { ca })).status;
  }

  beforeAll(async () => {
    ports = await freePorts(10);
    for (const args of PREPARATIONS)
      execFileSync(process.execPath, [ENTRY, ...args], { cwd: root, stdio: 'pipe' });
    for (const volume of Object.keys(compose.volumes)) mkdirSync(join(deploy, volume));
    const copier = compose.services['copy-secrets']!;
    execFileSync('sh', ['-ec', onHost(copier, copier.command[0]!).replace(/ -o \d+/g, '')]);
    const nodes = NODES.map(async (name) => {
      const service = compose.services[name]!;
      const ended = start(service, process.execPath, [
        ENTRY,
        ...service.command.filter((word) => !/^--(id|peers|replicas|listen)/.test(word)),
        `--id=${name}`,
        '--listen-gearman=',
        '--data-dir=/data/gearmesh',
        `--peers=${NODES.map((peer) => `${peer}=${peer}:7731`)}`,
        ...['grpc', 'peer', 'http'].map((listener, i) => `--listen-${listener}=${name}:773${i}`),
      ]);
      const ready = until(WAIT_MS, async () => (await status(`http://${name}:7732/readyz`)) === 200);
      expect(await Promise.race([ready, ended]), `output of ${name}`).toBeUndefined();
    });
    await Promise.all(nodes);
    expect(await grant()).toContain('cert:prometheus now has the role monitor');
  });

  afterAll(async () => {
    for (const { child } of started) child.kill('SIGKILL');
    await Promise.all(started.map(({ ended }) => ended));
    rmSync(root, { recursive: true, force: true });
  });

  it('get only the secrets that they need', () => {
    const filesOf = (volume: string): string[] => readdirSync(join(deploy, volume)).sort();
    expect(filesOf('node-secrets')).toEqual(['admin.token', 'ca.crt', 'nodes.crt', 'nodes.key']);
    expect(filesOf('prometheus-secrets')).toEqual(['ca.crt', 'prometheus.crt', 'prometheus.key']);
  });

  it('can repeat the grant at the next start', async () => {
    expect(await grant()).toContain('cert:prometheus already has the role monitor');
  });

  it('answer the health check, but serve no metrics without TLS or a credential', async () => {
    expect(await status('http://n0:7732/livez')).toBe(200);
    expect(await status('http://n0:7732/metrics')).toBe(426);
    expect(await status('https://n0:7732/metrics')).toBe(401);
  });

  it.skipIf(whyNoPromtool() !== null)('are scraped by Prometheus over TLS', async () => {
    const service = compose.services.prometheus!;
    const address = `127.0.0.1:${ports[9]}`;
    const config = readFileSync(join(ROOT, 'deploy/prometheus.yml'), 'utf8')
      .replaceAll(' secrets/', ' /etc/prometheus/secrets/')
      .replace('- prometheus-rules.yml', '[]')
      .replaceAll('localhost:9090', address)
      // On loopback, only the ports distinguish the nodes.
      .replace('replacement: $1', () => 'replacement: $0');
    writeFileSync(join(deploy, 'prometheus.yml'), onHost(service, config));
    void start(service, 'prometheus', [...service.command, `--web.listen-address=${address}`]);
    const query = encodeURIComponent('gearmesh_access_mode{mode="enforce"} == 1');
    await until(WAIT_MS, async () => {
      const { body } = await httpRequest(`http://${address}/api/v1/query?query=${query}`);
      return (JSON.parse(body) as { data: { result: unknown[] } }).data.result.length === NODES.length;
    });
  });
});
