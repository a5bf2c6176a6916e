import type { SeededRandom } from '../../simulator/random.js';
import type { RealCluster } from '../../support/real-cluster.js';
import type { CredentialSource, Security } from '../security.js';
import { LoadClient } from './client.js';
import { GearmanClient, GearmanWorker } from './gearman.js';
import { JavaLoad } from './java.js';
import type { Observations } from './observations.js';
import { LoadWorker } from './worker.js';

/** Number of SDK workers that run at the same time. */
const WORKERS = 4;
const GEARMAN_WORKERS = 3;
/** Share of the calls that go to the Gearman ports, in percent. */
const GEARMAN_PERCENT = 15;

/**
 * The clients and workers of a run: clients that use one node, clients that use all nodes, workers, and clients and workers of
 * the Gearman protocol.
 */
export class Load {
  readonly #clients: LoadClient[];
  readonly #workers: LoadWorker[];
  readonly #gearmanClients: GearmanClient[];
  readonly #gearmanWorkers: GearmanWorker[];
  readonly #java: JavaLoad | null;
  /** Largest number of calls per second, of all clients together. */
  readonly #rate: number;
  #calling: Promise<unknown> = Promise.resolve();
  #working: Promise<unknown> = Promise.resolve();

  constructor(
    cluster: RealCluster,
    observations: Observations,
    random: SeededRandom,
    o: { rate: number; hasGearman: boolean; hasJava?: boolean; security?: Security | null },
  ) {
    this.#rate = o.rate;
    const { nodes } = cluster;
    const ofClients: CredentialSource = () => o.security?.credentialsOf('clients') ?? {};
    const ofWorkers: CredentialSource = () => o.security?.credentialsOf('workers') ?? {};
    const all = nodes.map((node) => node.grpc);
    const single = nodes.map(({ name, grpc }) => ({
      name: `client-${name}`,
      node: name,
      endpoints: [grpc],
      nodes,
    }));
    const any = nodes.map(({ name }) => ({ name: `client-any-${name}`, node: '', endpoints: all, nodes }));
    this.#clients = [...single, ...any].map(
      (place) => new LoadClient({ ...place, credentials: ofClients }, observations, random.fork()),
    );
    this.#workers = Array.from(
      { length: WORKERS },
      (_, i) => new LoadWorker(`worker-${i + 1}`, nodes, ofWorkers, observations, random.fork()),
    );
    this.#gearmanClients = nodes.map(
      (node) => new GearmanClient(`gearman-${node.name}`, node, observations, random.fork(), o.hasGearman),
    );
    this.#gearmanWorkers = Array.from(
      { length: GEARMAN_WORKERS },
      (_, i) => new GearmanWorker(`gearman-worker-${i + 1}`, nodes, observations, random.fork()),
    );
    this.#java = o.hasJava ? new JavaLoad(cluster, o.security ?? null, observations, random.fork()) : null;
  }

  /** Starts the load. Rejects if the load itself fails, which is a defect of this program. */
  start(): Promise<unknown> {
    const grpc = (this.#rate * (100 - GEARMAN_PERCENT)) / 100;
    const gearman = this.#rate - grpc;
    this.#calling = Promise.all([
      ...this.#clients.map((one) => one.run((1_000 * this.#clients.length) / grpc)),
      ...this.#gearmanClients.map((one) => one.run((1_000 * this.#gearmanClients.length) / gearman)),
      this.#java?.submit(),
    ]);
    this.#working = Promise.all([
      ...[...this.#workers, ...this.#gearmanWorkers].map((one) => one.run()),
      this.#java?.work(),
    ]);
    return Promise.all([this.#calling, this.#working]);
  }

  /** Stops all calls of clients. Workers continue, and no longer fail on purpose. Resolves when no client call is pending. */
  async quiesce(): Promise<void> {
    for (const worker of [...this.#workers, ...this.#gearmanWorkers]) worker.stopFailing();
    for (const client of [...this.#clients, ...this.#gearmanClients]) client.end();
    this.#java?.quiesce();
    await this.#calling;
  }

  async stop(): Promise<void> {
    for (const worker of [...this.#workers, ...this.#gearmanWorkers]) worker.end();
    this.#java?.end();
    await this.#working;
    await Promise.all(this.#clients.map((client) => client.close()));
  }
}
