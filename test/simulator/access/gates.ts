import type { NodeApi } from '../../../src/cluster/node/index.js';
import { createGate } from '../../../src/server/access/gate.js';
import type { Authenticator, Gate } from '../../../src/server/access/types.js';
import type { SimCluster, SimNode } from '../cluster.js';
import type { Ledger } from '../workload/ledger.js';
import { type Key, type Observations, Observer, type ObserverParts } from './observer.js';

/** The token in the `admin-token-file` of every node. */
export const ADMIN_KEY: Key = { id: 'line-1', secret: 'simulated-administrator', token: '', revision: 0 };

/** A connection that uses one key. Calls with the same key and address share it. */
export interface Login {
  readonly key: Key;
  readonly address: string;
}

interface ProcessGate {
  readonly gate: Gate;
  readonly connections: Map<string, Authenticator>;
}

/** Puts the gate of the product in front of each process, and passes calls through it as an edge does. */
export class Gates {
  readonly observed: Observations = { changes: [], successes: [], rejections: [], streams: [] };
  /** The key that each client and worker uses for new calls. */
  readonly keys = new Map<string, Key>();
  readonly #parts: ObserverParts;
  readonly #gates = new Map<SimNode, ProcessGate>();

  constructor(cluster: SimCluster, ledger: Ledger) {
    this.#parts = { world: cluster.world, ledger, observed: this.observed };
    const { onStarted } = cluster;
    cluster.onStarted = (node) => {
      onStarted(node);
      this.#install(node);
    };
    for (const node of cluster.running) this.#install(node);
  }

  /** Identifies the caller at a running node and runs `work`. `by`: a login, or the name of a client or worker. */
  async enter<T>(by: string | Login, target: SimNode, work: (api: NodeApi) => Promise<T>): Promise<T> {
    const { key, address } = typeof by === 'string' ? { key: this.keys.get(by)!, address: `${by}:1` } : by;
    const { gate, connections } = this.#gates.get(target)!;
    const name = `${address} ${key.id}`;
    let connection = connections.get(name);
    if (connection === undefined || connection.isExhausted) {
      connection = gate.connect('grpc', { address, isEncrypted: true, certificate: null });
      connections.set(name, connection);
    }
    const observer = new Observer(this.#parts, key, target);
    try {
      const caller = await connection.caller(`Bearer ${key.secret}`);
      return await work(observer.observe(caller.api));
    } catch (error) {
      observer.noteError(error);
      throw error;
    }
  }

  #install(target: SimNode): void {
    const node = target.node!;
    const ignore = (): void => {};
    const gate = createGate({
      api: node,
      source: node.accessSource,
      clock: target.clock!,
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
      insecure: false,
      isConfigured: true,
      adminTokens: { find: (token) => (token === ADMIN_KEY.secret ? ADMIN_KEY.id : null), onChange: ignore },
      jwts: null,
      gearmanPrincipal: '',
    });
    this.#gates.set(target, { gate, connections: new Map() });
  }
}
