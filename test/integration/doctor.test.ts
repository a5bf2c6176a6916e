/** Goal: `gearmesh doctor` names the fault of a real cluster and its action, also without a leader and with older nodes. */
import { cpSync, lstatSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { cliError } from '../../src/tools/cli/cluster/cluster-client.js';
import { examine, type ShownFinding } from '../../src/tools/cli/cluster/examine.js';
import { EXPIRED } from '../support/certificates.js';
import { gearmesh } from '../support/cli.js';
import {
  RealCluster,
  type RealClusterOptions,
  type RealNode,
  until,
  WAIT_MS,
} from '../support/real-cluster.js';
import { LAST_RELEASE, LEVELS, unpackProgram } from '../support/releases/recorded.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { whyNoStrace } from '../support/strace.js';

const DAY_MS = 86_400_000;
const FLAGS = ['--segment-bytes', '4MiB'];

/** Returns the flags with which Node.js runs this code before the program. */
const preload = (code: string): string[] => ['--import', `data:text/javascript,${encodeURIComponent(code)}`];

async function prepared(options: RealClusterOptions = {}): Promise<RealCluster> {
  const cluster = await RealCluster.prepare({ flags: FLAGS, ...options });
  onTestFinished(() => cluster.remove());
  return cluster;
}

async function started(
  options: RealClusterOptions = {},
): Promise<[RealCluster, RealNode, RealNode, RealNode]> {
  const cluster = await prepared(options);
  await cluster.launch();
  return [cluster, ...(cluster.nodes as [RealNode, RealNode, RealNode])];
}

/** Repeats the examination through these nodes until each pattern matches a line `STATUS CHECK NODE: TEXT → ACTION`. */
async function finds(through: readonly RealNode[], ...patterns: RegExp[]): Promise<string> {
  const connection = { ...through[0]!.credentials, endpoints: through.map(({ grpc }) => grpc) };
  const { signal } = new AbortController();
  let lines = '';
  await until(WAIT_MS, async () => {
    const findings = await examine({ connection, timeoutMs: 5_000, signal, explain: cliError });
    lines = findings
      .map((f) => `${f.status} ${f.check} ${f.node ?? '-'}: ${f.text} → ${f.action}`)
      .join('\n');
    for (const pattern of patterns) expect(lines).toMatch(pattern);
    return true;
  }).catch((error: Error) => {
    throw new Error(`${error.message}\n${lines}`);
  });
  return lines;
}

async function submit(cluster: RealCluster, only: string, count: number): Promise<void> {
  const client = cluster.client({ only });
  for (let i = 0; i < count; i++) await client.submit('mail');
  await client.close();
}

describe('gearmesh doctor', () => {
  it('checks all nodes through one endpoint, and follows the cluster from health to the loss of its majority', async () => {
    const [cluster, n1, n2, n3] = await started({ flags: [...FLAGS, '--limits-jobs-max', '10'] });
    const ofEach = ['peers', 'clock', 'disk-space', 'data', 'open-files', 'memory', 'access'].flatMap(
      (check) => ['n1', 'n2', 'n3'].map((node) => new RegExp(`(ok|warning) ${check} ${node}:`)),
    );
    await finds([n2], /ok voters -: 3 voters; the cluster tolerates the loss of 1/, /ok limits/, ...ofEach);
    // On a busy machine, an election can be under way.
    const healthy = await vi.waitFor(async () => {
      const result = await gearmesh(['doctor', '-e', n2.grpc, '--json']);
      expect(result).toMatchObject({ code: 0, stderr: '' });
      return result;
    }, WAIT_MS);
    const { ok, findings } = JSON.parse(healthy.stdout) as { ok: boolean; findings: ShownFinding[] };
    expect(ok).toBe(true);
    expect(findings[0]).toEqual({
      check: 'endpoints',
      status: 'ok',
      node: null,
      text: '1 of 1 reachable',
      action: null,
    });

    await submit(cluster, 'n1', 9);
    const near = await finds(
      [n1],
      /warning limits -: limits.jobs-max: 9 of 10 .*settings set limits.jobs-max=/,
    );
    expect(near.match(/ limits -/g)).toHaveLength(1);

    await n3.end('SIGKILL');
    await finds(
      [n1, n3],
      new RegExp(`error endpoints -: .*${n3.grpc}`),
      /error members n3: unreachable from n[12] → start the node/,
      /error peers n2: cannot reach n3 at .*: connection refused/,
      /warning voters -: 3 voters; the cluster tolerates no loss/,
      /unknown nodes n3: not checked/,
    );

    rmSync(n3.directory, { recursive: true });
    n3.start();
    await finds(
      [n3],
      /error members n3: runs without its data.*"gearmesh cluster replace n3"/,
      /warning data n3: the node belongs to no cluster: the data directory is empty and the cluster exists/,
    );

    n2.signal('SIGSTOP');
    await finds([n1], /error leader -: no node .* knows a leader/, /peers n1: .*n2 at .*no response within/);
    await n2.end('SIGKILL');
    const broken = await gearmesh(['doctor', '-e', n1.grpc, '--timeout', '30s']);
    expect(broken.code).toBe(1);
    expect(broken.stdout).toMatch(/^error +leader +no node .*\n +→ start or reconnect more than half/m);

    await n1.end('SIGKILL');
    await finds([n3], /error leader -: no node that has answered has the data of a cluster/);
  });

  it('finds the faults of a machine and of its settings', { tags: 'long' }, async () => {
    const slowSyncs = ['strace', '-D', '-f', '--seccomp-bpf', '-o', '/dev/null', '-e', 'trace=fdatasync'];
    const canTrace = whyNoStrace() === null;
    const [cluster, n1, n2, n3] = await started({
      nodeFlags: preload('const { now } = Date; Date.now = () => now() + Number(process.env.SHIFT_MS);'),
      environmentOf: (name) => ({ SHIFT_MS: name === 'n3' ? '-30000' : '0' }),
      wrap: (name) => {
        if (name === 'n3') return ['sh', '-c', 'ulimit -n 512 && exec "$@"', 'sh'];
        return name === 'n2' && canTrace ? [...slowSyncs, '-e', 'inject=fdatasync:delay_exit=30000'] : [];
      },
    });
    await n3.end('SIGKILL');
    n3.flags = [
      ...[
        ...FLAGS,
        '--insecure',
        '--peers',
        `n3=${n3.peer},gone=127.0.0.1:1`,
        '--disk-reserve-bytes',
        '1000GiB',
      ],
      ...['--memory-limit-bytes', '1000MiB', '--jobs-memory-bytes', '520MiB'],
    ];
    n3.start();
    await submit(cluster, n2.name, 3);
    await finds(
      [n1],
      /warning clock n3: the clock is (29|30|31) s behind 2 other nodes/,
      /ok clock n1/,
      /warning open-files n3: the limit of 512 open files allows 384 connections/,
      /warning memory n3: jobs-memory-bytes is 520 MiB, more than half of the memory of 1,?000 MiB/,
      /error disk-space n3: .* free, less than disk-reserve-bytes \(1,000 GiB\)/,
      /warning access n3: --insecure: every program/,
      /warning peer-list n3: .*would not find its cluster → .*n1, n2, n3/,
      ...(canTrace ? [/warning disk-sync n2: a sync of the log takes/] : []),
    );
    await expect
      .poll(async () => (await gearmesh(['status', '--endpoint', n1.grpc])).stdout, { timeout: WAIT_MS })
      .toMatch(/^n3 +\w+ +low on disk .*^error: n3 is low on disk space/ms);
  });

  it('finds a name that does not resolve and a wrong port, also in the direction in which no node dials', {
    tags: 'long',
  }, async () => {
    const nodeFlags = preload(`import dns from 'node:dns';
      const { lookup } = dns.promises;
      const notFound = Object.assign(new Error('not found'), { code: 'ENOTFOUND' });
      dns.promises.lookup = (host, ...rest) => host === 'localhost' ? Promise.reject(notFound) : lookup(host, ...rest);`);
    const cluster = await prepared({ nodeFlags });
    const [n1, n2, n3] = cluster.nodes as [RealNode, RealNode, RealNode];
    n1.start();
    await finds([n1], /error leader -: no node/, /data n1: .*waiting for all configured peers/);
    n2.start();
    n3.flags = [...FLAGS, '--cluster-name', 'other'];
    n3.start();
    await finds([n1], /error peers n1: n3 at .* responds, but there is no connection: .*cluster name/);

    await n3.end('SIGKILL');
    rmSync(n3.directory, { recursive: true });
    n3.flags = [
      ...FLAGS,
      '--peers',
      `n1=${n1.peer.replace('127.0.0.1', 'localhost')},n2=${n2.http},n3=${n3.peer}`,
    ];
    n3.start();
    await finds(
      [n1],
      /warning peers n3: connected to n1 at localhost:\d+, .*the host name does not resolve/,
      /warning peers n3: connected to n2 at .*the port is not the peer port of a node/,
    );
  });

  it('finds conflicting logs, data that was set aside, and a second cluster', { tags: 'long' }, async () => {
    const [cluster, n1, n2, n3] = await started();
    const copy = join(cluster.directory, 'copy');
    await n3.end('SIGKILL');
    cpSync(n3.directory, copy, {
      recursive: true,
      filter: (path) => !lstatSync(path).isSocket(),
    });
    // n2 stops before n3 returns, so it cannot know what n3 has lost.
    await n2.end('SIGKILL');
    n3.start();
    await submit(cluster, 'n1', 3);
    for (const node of [n1, n3]) await node.end('SIGKILL');
    rmSync(n3.directory, { recursive: true });
    renameSync(copy, n3.directory);
    for (const node of [n2, n3]) node.start();
    await submit(cluster, 'n2', 5);
    n1.start();
    await finds(
      [n1],
      /error data n1: the log conflicts with that of n2, n3.*recovery.md#a-disk-was-restored/,
      /error data n2: the log conflicts with that of n1:/,
      /error leader n1: knows no leader, although n[23] leads/,
    );
    await until(WAIT_MS, async () =>
      (await n2.text('/metrics')).includes('gearmesh_peer_log_conflict{peer="n1"} 1'),
    );

    await n1.end('SIGKILL');
    rmSync(join(n1.directory, 'wal'), { recursive: true });
    n1.start();
    await finds(
      [n2],
      /warning data n1: data was set aside in damaged-\w+ → keep the folder/,
      /error members n1/,
    );

    await n1.end('SIGKILL');
    rmSync(n1.directory, { recursive: true });
    n1.flags = [...FLAGS, '--peers', `n1=${n1.peer}`];
    n1.start();
    await finds([n1, n2], /error leader n\d: belongs to the cluster/);
  });

  it('leads from a restore to a cluster of two voters', { tags: 'long' }, async () => {
    const cluster = await prepared({ nodes: 2 });
    const [n1, n2] = cluster.nodes as [RealNode, RealNode];
    const store = join(cluster.directory, 'store');
    const run = async (...args: string[]): Promise<void> =>
      expect(await gearmesh(args)).toMatchObject({ code: 0 });
    n1.flags = [...FLAGS, '--peers', `n1=${n1.peer}`];
    n1.start();
    await submit(cluster, 'n1', 1);
    await finds([n1], /warning backup -: no backup is recorded/, /warning voters -: 1 voter/);
    await run('backup', 'create', '--to', store, '-e', n1.grpc);
    await finds([n1], /ok backup -: the newest backup is/);

    await n1.end('SIGKILL');
    rmSync(n1.directory, { recursive: true });
    await run('backup', 'restore', store, '--data-dir', n1.directory, '--id', 'n1');
    n2.flags = [...n1.flags, '--join'];
    n1.flags = [...FLAGS, '--peers', `n1=${n1.peer},n2=${n2.peer}`];
    for (const node of [n1, n2]) node.start();
    await finds(
      [n1],
      /warning restore -: 1 function is on hold .*"gearmesh queues resume --restored"/,
      /warning members n2: asks to join from .*"gearmesh cluster add n2"/,
    );

    const client = cluster.client({ only: 'n1' });
    onTestFinished(() => client.close());
    await client.queues.resumeRestored();
    await run('cluster', 'add', 'n2', '-e', n1.grpc);
    const learner = /warning members n2: is a learner that has caught up.*"gearmesh cluster promote n2"/;
    expect(await finds([n2], learner, /ok peers n2/)).not.toContain('warning restore');
    await run('cluster', 'promote', 'n2', '-e', n1.grpc);
    await finds([n1], /warning voters -: 2 voters/, /ok members/);
  });

  it('finds the faults of certificates, and explains a missing credential', { tags: 'long' }, async () => {
    const secure = await SecureCluster.prepare({ nodes: 2, flags: FLAGS });
    onTestFinished(() => secure.remove());
    const [n1, n2] = secure.cluster.nodes as [RealNode, RealNode];
    await secure.cluster.launch();
    await finds([n1], /ok certificates n2: valid for 36\d days/, /ok access n1: enforced/, /ok peers n2/);
    const stranger = await gearmesh([
      'doctor',
      '-e',
      n1.grpc,
      '--timeout',
      '30s',
      '--tls-ca',
      secure.ca.certFile,
    ]);
    expect(stranger.code).toBe(1);
    expect(stranger.stdout).toMatch(/^error +endpoints .*\n +→ pass a valid token/);

    const otherCa = await secure.certificates.ca('other');
    const validity = {
      notBefore: new Date(Date.now() - 87 * DAY_MS),
      notAfter: new Date(Date.now() + 3 * DAY_MS),
    };
    secure.install(n2, await otherCa.node('n2', { ...validity, hosts: ['example.org'], usages: ['server'] }));
    writeFileSync(join(secure.certificates.folder, 'n1.crt'), 'no certificate');
    for (const node of [n1, n2]) node.signal('SIGHUP');
    await finds(
      [n1],
      /error certificates n1: the node keeps its previous certificates: tls-cert = .*PEM/,
      /error certificates n2: .*not valid for the host 127.0.0.1/,
      /error certificates n2: .*lacks the usage "client auth"/,
      /error certificates n2: .*no CA in tls-peer-ca issued/,
      /warning certificates n2: .*expires in 3 days/,
    );

    await n2.end('SIGKILL');
    await secure.flagsFor(n2, EXPIRED);
    n2.start();
    await finds([n1, n2], /error endpoints -: .*expired/, /error peers n1: n2 .*no connection: .*expired/);
  });

  it('checks a cluster with a node of the last release', async () => {
    const cluster = await prepared({ nodes: 2 });
    const [n1, n2] = cluster.nodes as [RealNode, RealNode];
    n2.program = unpackProgram(LAST_RELEASE, join(cluster.directory, 'release'));
    await cluster.launch();
    for (const node of [n1, n2])
      await finds(
        [node],
        /ok members -: serving: n1, n2/,
        new RegExp(`warning versions -: .* on n1; ${LAST_RELEASE} on n2`),
        new RegExp(`warning feature-level -: ${LEVELS[LAST_RELEASE]}; level \\d+ waits for n2`),
        /ok limits/,
      );
  });
});
