/**
 * A stand-in for scheduler, kubelet, DNS and kube-proxy. It runs the containers of each pod as processes, with their probes and
 * `preStop`, and reports their status. It enforces neither resources nor network policies, and does not update volumes.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Container, Pod, Probe } from './objects.js';
import { type Machine, Sandbox } from './sandbox.js';

/** Probes run more often than a pod asks for, which shortens the tests. */
const PROBE_MS = 300;
const RESTART_MS = 1_000;
const GRPC_PORT = 7730;
const PODS_MAX = 7;

const now = (): string => new Date().toISOString();

/** Interventions of a test. */
interface Faults {
  /** While true, no container starts. */
  isDown(): boolean;
  /** Called before the pod is reported as ready. */
  beforeReady(): Promise<void>;
}

export class RunningPod {
  readonly pod: Pod;
  readonly address: string;
  /** Resolves once no process of the pod runs, and none will start. */
  readonly ended: Promise<void>;
  isReady = false;
  isTerminating = false;
  /** Number of containers that ended although the pod was not deleted. */
  exits = 0;
  readonly #machine: Machine;
  readonly #sandbox: Sandbox;
  readonly #path: string;
  readonly #faults: Faults;
  #child: ChildProcess | null = null;
  #isAbandoned = false;
  #reports: Promise<unknown> = Promise.resolve();

  constructor(machine: Machine, pod: Pod, address: string, faults: Faults) {
    this.#machine = machine;
    this.pod = pod;
    this.address = address;
    this.#faults = faults;
    this.#sandbox = new Sandbox(machine, pod, address);
    this.#path = `/api/v1/namespaces/${pod.metadata.namespace}/pods/${pod.metadata.name}`;
    this.ended = this.#run().catch((error) => {
      if (!this.#isAbandoned) throw error;
    });
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  get log(): string {
    return readFileSync(join(this.#sandbox.folder, 'log'), 'utf8');
  }

  kill(): void {
    this.#child?.kill('SIGKILL');
  }

  /** Ends the pod without further calls of the API. */
  abandon(): void {
    this.#isAbandoned = true;
    this.isTerminating = true;
    this.kill();
  }

  /** Runs `preStop`, sends SIGTERM, sends SIGKILL after the grace period, and then removes the object of the pod. */
  async terminate(graceSeconds: number): Promise<void> {
    if (this.isTerminating) return;
    this.isTerminating = true;
    const timer = setTimeout(() => this.kill(), graceSeconds * 1_000).unref();
    const preStop = this.pod.spec.containers[0]!.lifecycle?.preStop.exec.command;
    if (preStop !== undefined && this.isRunning) await once(this.#spawn(preStop), 'exit');
    this.#child?.kill('SIGTERM');
    await this.ended;
    clearTimeout(timer);
    const { uid } = this.pod.metadata;
    await this.#call('DELETE', '', { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  async #run(): Promise<void> {
    const { metadata, spec } = this.pod;
    await this.#call('POST', '/binding', { metadata: { name: metadata.name }, target: { name: 'machine' } });
    const [main] = spec.containers as [Container];
    const containers = [...(spec.initContainers ?? []), main];
    while (!this.isTerminating) {
      const container = containers[0]!;
      const hasImage = this.#machine.images.has(container.image);
      const exitCode = hasImage && !this.#faults.isDown() ? await this.#runContainer(container) : null;
      if (exitCode === 0 && container !== main) {
        containers.shift();
      } else if (exitCode !== null && spec.restartPolicy === 'Never') {
        await this.#report(exitCode === 0 ? 'Succeeded' : 'Failed', { terminated: { exitCode } });
        return;
      } else if (!this.isTerminating) {
        if (exitCode !== null) this.exits++;
        const reason = hasImage ? 'CrashLoopBackOff' : 'ImagePullBackOff';
        await this.#report(hasImage && container === main ? 'Running' : 'Pending', { waiting: { reason } });
        await sleep(RESTART_MS);
      }
    }
  }

  /** Returns the exit code; null if the container was not started. */
  async #runContainer(container: Container): Promise<number | null> {
    const command = await this.#sandbox.prepare(container);
    if (this.isTerminating || this.#faults.isDown()) return null;
    const child = this.#spawn(command);
    this.#child = child;
    const exited = once(child, 'exit').finally(() => {
      this.#child = null;
      this.isReady = false;
    });
    if (container === this.pod.spec.containers[0]) await this.#probe(container);
    return (await exited)[0] ?? 137;
  }

  /** Runs the probes until the container ends. */
  async #probe(container: Container): Promise<void> {
    const passes = async (probe?: Probe): Promise<boolean> => {
      if (probe === undefined) return true;
      const { containerPort } = container.ports!.find(({ name }) => name === probe.httpGet.port)!;
      const signal = AbortSignal.timeout(probe.timeoutSeconds * 1_000);
      return fetch(`http://${this.address}:${containerPort}${probe.httpGet.path}`, { signal })
        .then(async (answer) => (await answer.text()) !== null && answer.ok)
        .catch(() => false);
    };
    const { startupProbe, readinessProbe, livenessProbe: live } = container;
    const running = { running: { startedAt: now() } };
    await this.#report('Running', running);
    while (this.isRunning && !(await passes(startupProbe))) await sleep(PROBE_MS);
    await this.#report('Running', running, true);
    for (let failures = 0, aliveAt = Date.now(); this.isRunning; await sleep(PROBE_MS)) {
      let isPassed = await passes(readinessProbe);
      if (isPassed && !this.isReady) {
        await this.#faults.beforeReady();
        isPassed = await passes(readinessProbe);
      }
      failures = isPassed ? 0 : failures + 1;
      const isReady = failures === 0 || (this.isReady && failures < readinessProbe!.failureThreshold);
      if (isReady !== this.isReady && this.isRunning) {
        this.isReady = isReady;
        await this.#report('Running', running, true);
      }
      if (failures === 0 || this.isTerminating || (await passes(live))) aliveAt = Date.now();
      else if (Date.now() - aliveAt > live!.failureThreshold * live!.periodSeconds * 1_000) this.kill();
    }
  }

  #spawn(command: readonly string[]): ChildProcess {
    const log = openSync(join(this.#sandbox.folder, 'log'), 'a');
    const child = spawn(join(this.#sandbox.folder, 'exec'), command, { stdio: ['ignore', log, log] });
    closeSync(log);
    return child;
  }

  #report(phase: string, state: object, started = false): Promise<unknown> {
    const { name, image } = this.pod.spec.containers[0]!;
    const ready = this.isReady;
    const status = {
      phase,
      podIP: this.address,
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: now() }],
      containerStatuses: [{ name, image, imageID: image, ready, started, restartCount: this.exits, state }],
    };
    this.#reports = this.#reports.then(() => this.#call('PATCH', '/status', { status }));
    return this.#reports;
  }

  async #call(method: string, subresource: string, body: object): Promise<void> {
    await this.#machine.api.call(method, this.#path + subresource, body).catch((error) => {
      if (!this.#isAbandoned) throw error;
    });
  }
}

export class Kubelet {
  /** The pods that exist, by name. */
  readonly pods = new Map<string, RunningPod>();
  /** Names of the pods whose containers do not start. */
  readonly down = new Set<string>();
  /** Address of the Service `gearmesh`. */
  readonly service: string;
  readonly #machine: Machine;
  readonly #sockets = new Set<Socket>();
  readonly #proxy = createServer((socket) => this.#forward(socket));
  readonly #repairedByUpdate = new Set<string>();
  readonly #beforeReady = new Map<string, () => Promise<unknown>>();
  #turn = 0;
  #isStopped = false;

  constructor(machine: Machine, namespace: string) {
    this.#machine = machine;
    const { network } = machine.api;
    this.service = `${network}.2:${GRPC_PORT}`;
    const nodes = Array.from({ length: PODS_MAX }, (_, i) => `gearmesh-${i}`);
    const hosts = nodes.map((name) => `${this.#addressOf(name)} ${name}.gearmesh-peers.${namespace}.svc\n`);
    writeFileSync(
      join(machine.folder, 'hosts'),
      `${network}.2 gearmesh gearmesh.${namespace}.svc\n${hosts.join('')}`,
    );
    this.#proxy.listen(GRPC_PORT, `${network}.2`);
    this.#watch(namespace).catch((error) => {
      if (!this.#isStopped) throw error;
    });
  }

  /** The pods of the StatefulSet. */
  get nodes(): RunningPod[] {
    return [...this.pods.values()].filter(({ pod }) => pod.spec.subdomain === 'gearmesh-peers');
  }

  /** Kills the process of a pod, and starts none until the name is deleted from `down`. */
  takeDown(name: string): void {
    this.down.add(name);
    this.pods.get(name)!.kill();
  }

  /** Lets the next pod of this name start, but not the present one. */
  repairByUpdate(name: string): void {
    this.#repairedByUpdate.add(name);
  }

  /** Runs `action` once, when the next pod of this name has passed its readiness probe and Kubernetes does not know that yet. */
  beforeReady(name: string, action: () => Promise<unknown>): void {
    this.#beforeReady.set(name, action);
  }

  stop(): void {
    this.#isStopped = true;
    this.#proxy.close();
    for (const socket of this.#sockets) socket.destroy();
    for (const pod of this.pods.values()) pod.abandon();
  }

  #addressOf(name: string): string {
    const ordinal = /^gearmesh-(\d)$/.exec(name)?.[1];
    return `${this.#machine.api.network}.${ordinal === undefined ? 99 : 10 + Number(ordinal)}`;
  }

  async #watch(namespace: string): Promise<void> {
    for await (const { type, object } of this.#machine.api.watch<Pod>(
      `/api/v1/namespaces/${namespace}/pods`,
    )) {
      if (this.#isStopped) return;
      const { name, deletionGracePeriodSeconds: grace } = object.metadata;
      if (type === 'ADDED') {
        if (this.#repairedByUpdate.delete(name)) this.down.delete(name);
        const beforeReady = this.#beforeReady.get(name);
        this.#beforeReady.delete(name);
        let called: Promise<unknown> | undefined;
        const faults = {
          isDown: () => this.down.has(name),
          beforeReady: async () => {
            called ??= beforeReady?.();
            await called;
          },
        };
        this.pods.set(name, new RunningPod(this.#machine, object, this.#addressOf(name), faults));
      } else if (type === 'DELETED') {
        this.pods.get(name)!.abandon();
        this.pods.delete(name);
      } else if (grace !== undefined) {
        void this.pods.get(name)!.terminate(grace);
      }
    }
  }

  /** Like a Service, selects among the pods that are ready and not terminating. */
  #forward(socket: Socket): void {
    const ready = this.nodes.filter((node) => node.isReady && !node.isTerminating);
    if (ready.length === 0) return void socket.destroy();
    const target = connect(GRPC_PORT, ready[this.#turn++ % ready.length]!.address);
    for (const [from, to] of [
      [socket, target],
      [target, socket],
    ] as const) {
      this.#sockets.add(from);
      from.setNoDelay().on('error', () => to.destroy());
      from.on('close', () => this.#sockets.delete(from)).pipe(to);
    }
  }
}
