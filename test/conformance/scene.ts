import type { Client, JobInfo } from '../../src/sdk/client/index.js';
import { type Handler, Worker } from '../../src/sdk/worker/index.js';
import { Gate } from '../support/gate.js';
import type { RealCluster } from '../support/real-cluster.js';
import { Adapter } from './adapter-process.js';
import type { RealNodes } from './real-nodes.js';
import { ScriptedNodes, type ScriptOptions } from './scripted-nodes.js';
import type { Program } from './sdk.js';
import { Trial } from './trial.js';

export type Scenario = (scene: Scene) => Promise<void>;

/** What a scenario needs besides its script. */
export interface Stage {
  /** Name of the SDK. */
  readonly name: string;
  readonly program: Program;
  readonly real: RealNodes;
  readonly waitMs: number;
}

/** A trial of one SDK, with the means to start its adapters and their nodes. */
export class Scene extends Trial {
  readonly real: RealNodes;
  readonly #stage: Stage;

  constructor(stage: Stage) {
    super(stage.waitMs);
    this.#stage = stage;
    this.real = stage.real;
  }

  get language(): string {
    return languageOf(this.#stage.name);
  }

  adapter(environment: Readonly<Record<string, string>>, program = this.#stage.program): Promise<Adapter> {
    return Adapter.start(this, program, environment);
  }

  async scripted(options: ScriptOptions = {}): Promise<ScriptedNodes> {
    return ScriptedNodes.start(this, (await this.real.plain()).endpoints[0]!, options);
  }

  /** Returns nodes that no other scenario uses meanwhile. On a busy machine, one of three can count as sick and reject calls. */
  cluster(nodes: 1 | 3 = 3): Promise<RealCluster> {
    const returned = new Gate();
    this.defer(() => returned.open());
    return this.real.borrow(`${nodes} for ${this.#stage.name}`, nodes, returned.passed);
  }

  /** Returns a client of the suite for the namespace of this run. Default: at the node behind the scripted ones. */
  async client(cluster?: RealCluster): Promise<Client> {
    const client = (cluster ?? (await this.real.plain())).client({ namespace: this.namespace });
    this.defer(() => client.close());
    return client;
  }

  /** Starts a worker of the suite at the node behind the scripted ones. */
  async serve(name: string, handler: Handler): Promise<void> {
    const { endpoints } = await this.real.plain();
    const worker = new Worker({ endpoints, namespace: this.namespace, printFailures: false });
    this.defer(() => worker.stop({ timeoutMs: 0 }));
    await worker.handle(name, handler).start();
  }

  /** Returns all jobs of this run. */
  async jobs(cluster?: RealCluster): Promise<JobInfo[]> {
    const jobs: JobInfo[] = [];
    for await (const job of (await this.client(cluster)).list()) jobs.push(job);
    return jobs;
  }
}

export function languageOf(sdkName: string): string {
  return sdkName.replace(/-.*/, '');
}

/** Runs a scenario. If it fails, throws an error with the trace, whose `cause` is the failure. */
export async function play(scenario: Scenario, stage: Stage): Promise<void> {
  const scene = new Scene(stage);
  try {
    await scenario(scene);
    scene.checkViolations();
  } catch (cause) {
    throw new Error(`${(cause as Error).message}\n${scene.trace}`, { cause });
  } finally {
    await scene.close();
  }
}
