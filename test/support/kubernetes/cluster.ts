/** A Kubernetes cluster for one test file, and the shell of an operator who uses it. */
import { randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { Client } from '../../../src/sdk/client/index.js';
import { Load } from '../load.js';
import { LAST_RELEASE, unpackProgram } from '../releases/recorded.js';
import { ENTRY, ROOT } from '../root.js';
import { ShellLine, type ShellResult } from '../shell.js';
import { codeBlocks, outputPattern } from '../shell-examples.js';
import { ControlPlane, until } from './control-plane.js';
import { Kubelet, type RunningPod } from './kubelet.js';

const NAMESPACE = 'gearmesh';
export const REPOSITORY = 'images.example.com/gearmesh';
const MANUAL = [
  'docs/operating/kubernetes.md',
  'docs/operating/kubernetes-clients.md',
  'docs/operating/kubernetes-updates.md',
  'docs/operating/kubernetes-backups.md',
  'docs/operating/autoscaling.md',
]
  .map((path) => readFileSync(join(ROOT, path), 'utf8'))
  .join('\n');

/** The kubelet has no API, so `kubectl exec` and `kubectl logs` use the files of the sandbox. */
const FUNCTIONS = `
gearmesh() { '${process.execPath}' '${ENTRY}' "$@"; }
kubectl() {
  case $3 in
    exec) "pods/$4/exec" "\${@:6}" ;;
    logs) cat "pods/$4/log" ;;
    *) command kubectl "$@" ;;
  esac
}
ns=${NAMESPACE}
app=${NAMESPACE}
${/^\$ (admin\(\).*)$/m.exec(MANUAL)![1]}
`;

/** Values that shorten the waits of a rollout. */
export const FAST = {
  minReadySeconds: 1,
  preStopSeconds: 0,
  extraArgs: ['--segment-bytes=4MiB', '--memory-limit-bytes=512MiB'],
};

/** Does not wait, and so does not fail because of a pod that crashes. */
export const START_UPGRADE = 'helm -n $ns upgrade gearmesh k8s/chart --reset-then-reuse-values';
export const UPGRADE = `${START_UPGRADE} --wait`;
export const AWAIT_ROLLOUT = 'kubectl -n $ns rollout status statefulset/gearmesh';

/**
 * Returns a cluster for the tests of a suite, with the namespace and the Secrets of the manual. The tests build on each other, so
 * those after a failure are skipped.
 */
export function useCluster(): KubernetesCluster {
  const cluster = new KubernetesCluster();
  let hasFailed = false;
  beforeAll(async () => {
    await cluster.start();
    await cluster.follow('create namespace');
    await cluster.follow('certs create');
  });
  beforeEach(({ onTestFailed, skip }) => {
    if (hasFailed) skip();
    onTestFailed(() => {
      hasFailed = true;
      console.error(cluster.describe());
    });
  });
  afterAll(() => cluster.remove());
  return cluster;
}

class KubernetesCluster {
  /** Working directory of the shell. It has a copy of `k8s`. */
  readonly folder = join(tmpdir(), `gearmesh-kubernetes-${randomUUID()}`);
  readonly api = new ControlPlane(this.folder);
  kubelet!: Kubelet;
  load!: Load;
  /** The running shells, with their command lines. */
  readonly #shells = new Map<ShellLine, string>();
  readonly #clients: Client[] = [];

  /** The tags `v1` to `v4` have the current program, `LAST_RELEASE` has that release, and the program of `broken` exits at once. */
  async start(): Promise<void> {
    const { folder } = this;
    mkdirSync(folder, { mode: 0o700 });
    cpSync(join(ROOT, 'k8s'), join(folder, 'k8s'), { recursive: true });
    mkdirSync(join(folder, 'broken'));
    writeFileSync(join(folder, 'broken/gearmesh.mjs'), 'process.exit(1);');
    const bundle = join(folder, 'bundle');
    await this.run(`'${process.execPath}' '${ROOT}/scripts/bundle.mjs' --out bundle`);
    const programs = {
      ...Object.fromEntries(['v1', 'v2', 'v3', 'v4'].map((tag) => [tag, bundle])),
      [LAST_RELEASE]: dirname(unpackProgram(LAST_RELEASE, join(folder, LAST_RELEASE))),
      broken: join(folder, 'broken'),
    };
    const images = new Map(Object.entries(programs).map(([tag, path]) => [`${REPOSITORY}:${tag}`, path]));
    await this.api.start();
    this.kubelet = new Kubelet({ api: this.api, folder, images }, NAMESPACE);
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#shells.keys()].map((shell) => shell.stop()));
    await Promise.all([this.load?.stop(), ...this.#clients.map((client) => client.close())]);
    this.kubelet?.stop();
    await this.api.stop();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  write(name: string, content: object): void {
    mkdirSync(dirname(join(this.folder, name)), { recursive: true });
    writeFileSync(join(this.folder, name), JSON.stringify(content));
  }

  /** Writes `values.yaml` with the image `v1`. */
  writeValues(values: object = {}): void {
    this.write('values.yaml', { ...FAST, image: { repository: REPOSITORY, tag: 'v1' }, ...values });
  }

  /** Runs a command line, which may fail. */
  async attempt(line: string): Promise<ShellResult> {
    const environment = { KUBECONFIG: this.api.kubeconfig, HOME: this.folder, no_proxy: '*', NO_PROXY: '*' };
    const shell = new ShellLine(FUNCTIONS + line, { cwd: this.folder, environment });
    this.#shells.set(shell, line);
    const result = await shell.ended.finally(() => this.#shells.delete(shell));
    // Helm logs each link of the chart that it follows. The manual omits these lines.
    return { ...result, stderr: result.stderr.replace(/^.*found symbolic link in path.*\n/gm, '') };
  }

  /** Runs a command line that must succeed. Returns its output. */
  async run(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(line);
    expect(code, `${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  /**
   * Runs the only `console` block of the manual that contains `words`, and compares the output where the block shows one. A
   * command must fail if and only if that output begins with "Error".
   */
  async follow(words: string): Promise<void> {
    const blocks = codeBlocks(MANUAL, 'console').filter((block) => block.includes(words));
    expect(blocks, words).toHaveLength(1);
    for (const step of blocks[0]!.split(/^\$ /m).slice(1)) {
      const [line, ...shown] = step.replaceAll('\\\n', '').trim().split('\n');
      const { code, stdout, stderr } = await this.attempt(line!);
      const isError = shown[0]?.startsWith('Error') ?? false;
      expect(code !== 0, `${line}\n${stdout}${stderr}`).toBe(isError);
      const output = (isError ? stderr : stdout).replaceAll('\n', ' ').trim();
      if (shown.length > 0) expect(output, line).toMatch(outputPattern([shown.join(' ')]));
    }
  }

  /** Returns a client of the administrator, which connects through the Service. */
  client(): Client {
    const secret = (name: string): string => readFileSync(join(this.folder, 'secrets', name), 'utf8').trim();
    const client = new Client({
      endpoints: [this.kubelet.service],
      tls: { ca: secret('ca.crt'), serverName: 'gearmesh' },
      token: secret('admin.token'),
      timeoutMs: 120_000,
    });
    this.#clients.push(client);
    return client;
  }

  /** Starts a steady stream of submissions. */
  startLoad(): void {
    this.load = new Load([this.client()], 'mail', 2, { pauseMs: 100 });
  }

  /** Checks that the load continues, that none of its submissions failed, and that the cluster has each accepted job. */
  async expectIntact(): Promise<void> {
    const { load } = this;
    await load.more(2);
    expect(load.failures).toEqual([]);
    await this.expectJobs([...load.acknowledged]);
  }

  async expectJobs(ids: readonly string[]): Promise<void> {
    const client = this.client();
    const missing = new Set(ids);
    for await (const job of client.list({ function: 'mail' })) missing.delete(job.id);
    expect([...missing]).toEqual([]);
    await client.close();
  }

  /** Returns the smallest number of node processes that ran at one time during `action`. */
  async fewestRunning(action: () => Promise<unknown>): Promise<number> {
    let fewest = Infinity;
    const timer = setInterval(() => {
      fewest = Math.min(fewest, this.kubelet.nodes.filter((node) => node.isRunning).length);
    }, 5);
    await action().finally(() => clearInterval(timer));
    return fewest;
  }

  node(ordinal: number): RunningPod | undefined {
    return this.kubelet.pods.get(`gearmesh-${ordinal}`);
  }

  /** Returns the image tags of the pods by their ordinals; "-" for a pod that is not ready or is terminating. */
  tags(): string {
    return this.kubelet.nodes
      .sort((a, b) => a.pod.metadata.name.localeCompare(b.pod.metadata.name))
      .map((node) =>
        node.isReady && !node.isTerminating ? node.pod.spec.containers[0]!.image.split(':')[1] : '-',
      )
      .join(' ');
  }

  /** Kills a node, and waits until the others and Kubernetes have noticed. */
  async takeDown(ordinal: number): Promise<void> {
    const name = `gearmesh-${ordinal}`;
    this.kubelet.takeDown(name);
    await this.run(`kubectl -n $ns wait --for=condition=Ready=false pod/${name} --timeout 5m`);
    const client = this.client();
    await until(async () =>
      (await client.cluster.get()).nodes.some((one) => one.name === name && !one.reachable),
    );
    await client.close();
  }

  /** Returns the ordinals of the voters. */
  async voters(): Promise<string> {
    const client = this.client();
    const { nodes } = await client.cluster.get().finally(() => client.close());
    const voters = nodes.filter(({ role }) => role !== 'learner');
    return voters
      .map(({ name }) => name.replace('gearmesh-', ''))
      .sort()
      .join(' ');
  }

  /** Returns the unfinished commands, and the state and the last log lines of all pods, for the report of a failed test. */
  describe(): string {
    const pods = [...this.kubelet.pods].map(([name, { log }]) => `${name}:\n${log.slice(-4_000)}`);
    const commands = [...this.#shells.values()].map((line) => `still running: ${line}`);
    return [...commands, this.tags(), ...pods].join('\n');
  }
}
