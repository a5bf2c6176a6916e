import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../support/ports.js';
import { until } from '../../support/real-cluster.js';
import { type Places, used } from '../places.js';
import { client, clientMissing, type JetStreamManager, type NatsConnection } from './clients.js';
import { PAYLOAD_BYTES, QUEUES } from './driver.js';
import { Loads } from './loads.js';
import { connect, STREAM } from './nats-driver.js';
import type { Peer } from './peer.js';
import { dataFolder, missing, program, versionOf } from './programs.js';
import { Server } from './server.js';

const CLIENTS = ['@nats-io/transport-node', '@nats-io/jetstream'] as const;
const NODES = 3;
const READY_MS = 60_000;
/** Time after which an unacknowledged message is delivered again. */
const ACK_WAIT_MS = 600_000;
/** Largest number of messages that all workers together may hold. It is above the sum of their credits. */
const PENDING_MAX = 10_000;
/** First release of nats-server that supports `sync_interval: always`. */
const SYNC_ALWAYS_SINCE = [2, 10] as const;
/** Time without a reply after which a publication is sent again, while there is no leader. */
const RETRY_MS = 100;
/** Pause after a failed publication. A rejection arrives at once, so retries without a pause would load the servers. */
const PAUSE_MS = 5;

interface Node {
  readonly name: string;
  readonly port: number;
  readonly server: Server;
}

/** Three servers in a cluster, with a stream and its consumers, which are replicated to all three. */
class NatsCluster {
  readonly nodes: readonly Node[];
  readonly #remove: () => void;
  #connection: NatsConnection | null = null;
  #manager: JetStreamManager | null = null;

  private constructor(nodes: readonly Node[], remove: () => void) {
    this.nodes = nodes;
    this.#remove = remove;
  }

  /** `sync` is the value of `sync_interval`; null keeps the default of NATS. */
  static async start(sync: string | null): Promise<NatsCluster> {
    const folder = dataFolder('nats');
    const ports = await freePorts(2 * NODES);
    const routes = ports.slice(NODES).map((port) => `nats://127.0.0.1:${port}`);
    const nodes = Array.from({ length: NODES }, (_, i) => {
      const name = `n${i + 1}`;
      const file = (kind: string): string => join(folder.path, `${name}.${kind}`);
      const interval = sync === null ? '' : `, sync_interval: ${sync}`;
      const config = [
        `server_name: ${name}`,
        `listen: "127.0.0.1:${ports[i]}"`,
        'max_payload: 4MB',
        `jetstream { store_dir: "${file('data')}"${interval} }`,
        `cluster { name: bench, listen: "127.0.0.1:${ports[NODES + i]}", routes: [${routes.map((one) => `"${one}"`).join(', ')}] }`,
      ];
      writeFileSync(file('conf'), `${config.join('\n')}\n`);
      const server = new Server({
        name: `nats-server ${name}`,
        command: [program('nats-server'), '--config', file('conf')],
        directory: folder.path,
        log: file('log'),
      });
      return { name, port: ports[i]!, server };
    });
    const cluster = new NatsCluster(nodes, () => folder.remove());
    try {
      await cluster.#form();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  async #form(): Promise<void> {
    for (const { server, port } of this.nodes) await server.untilListening(port);
    this.#connection = await connect(this.nodes.map(addressOf), { maxReconnectAttempts: -1 });
    await until(READY_MS, async () => {
      this.#manager = await client('@nats-io/jetstream').jetstreamManager(this.#connection!);
      await this.#manager.streams.add({
        name: STREAM,
        subjects: [...QUEUES],
        retention: 'workqueue',
        storage: 'file',
        num_replicas: NODES,
      });
      return true;
    });
    for (const queue of QUEUES) {
      await this.#manager!.consumers.add(STREAM, {
        durable_name: queue,
        filter_subject: queue,
        ack_policy: 'explicit',
        ack_wait: client('@nats-io/transport-node').nanos(ACK_WAIT_MS),
        max_ack_pending: PENDING_MAX,
      });
    }
    await this.untilHealthy();
  }

  /** Resolves once stream and consumers have a leader and all followers are up to date. */
  async untilHealthy(): Promise<void> {
    await until(READY_MS, async () => {
      const { streams, consumers } = this.#manager!;
      const infos = [
        await streams.info(STREAM),
        ...(await Promise.all(QUEUES.map((queue) => consumers.info(STREAM, queue)))),
      ];
      return infos.every(
        ({ cluster }) =>
          cluster?.leader !== undefined &&
          cluster.replicas?.length === NODES - 1 &&
          cluster.replicas.every((one) => one.current && !one.offline),
      );
    });
  }

  /** Returns the leader of the stream, then the other nodes. */
  async leaderFirst(): Promise<[Node, ...Node[]]> {
    const { cluster } = await this.#manager!.streams.info(STREAM);
    const leader = this.nodes.find((node) => node.name === cluster?.leader);
    if (leader === undefined)
      throw new Error(`the leader of the stream is no node of this cluster: ${cluster?.leader}`);
    return [leader, ...this.nodes.filter((node) => node !== leader)];
  }

  async left(): Promise<number> {
    return (await this.#manager!.streams.info(STREAM)).state.messages;
  }

  async purge(): Promise<void> {
    await this.#manager!.streams.purge(STREAM);
  }

  /** Kills the leader `times` times. The client is connected to another node. The killed node is restarted each time. */
  async failover(times: number): Promise<number[]> {
    const took: number[] = [];
    const payload = Buffer.alloc(PAYLOAD_BYTES, 'x');
    for (let i = 0; i < times; i++) {
      const [leader, other] = await this.leaderFirst();
      const connection = await connect(addressOf(other!));
      await publish(connection, payload);
      const exited = leader.server.kill();
      const began = performance.now();
      await publish(connection, payload);
      took.push(performance.now() - began);
      await exited;
      await connection.close();
      leader.server.start();
      await leader.server.untilListening(leader.port);
      await this.untilHealthy();
    }
    return took;
  }

  async stop(): Promise<void> {
    await this.#connection?.close();
    await Promise.all(this.nodes.map(({ server }) => server.kill()));
    this.#remove();
  }
}

function addressOf({ port }: Node): string {
  return `127.0.0.1:${port}`;
}

/** Publishes until a publication is acknowledged. Without a leader, a publication is rejected or gets no reply. */
async function publish(connection: NatsConnection, payload: Buffer): Promise<void> {
  for (;;) {
    const answer = await connection.request(QUEUES[0], payload, { timeout: RETRY_MS }).catch(() => null);
    if (answer !== null && answer.data.length > 0 && !('error' in answer.json<object>())) return;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

async function start(sync: string | null, places: Places): Promise<Loads> {
  const cluster = await NatsCluster.start(sync);
  return Loads.start({
    version: versionOf('nats-server', '--version'),
    batches: '100 pipelined publications',
    driver: 'nats',
    clients: { submit: 1, work: 1 },
    pids: () => cluster.nodes.map(({ server }) => server.pid),
    addresses: async () => used(await cluster.leaderFirst(), places).map(addressOf),
    left: () => cluster.left(),
    purge: () => cluster.purge(),
    failover: (times) => cluster.failover(times),
    stop: () => cluster.stop(),
  });
}

async function missingSyncAlways(): Promise<string | null> {
  const none = missing('nats-server', '--version') ?? clientMissing(...CLIENTS);
  if (none !== null) return none;
  const version = versionOf('nats-server', '--version');
  const [major, minor] = version.split('.').map(Number) as [number, number];
  const supports =
    major > SYNC_ALWAYS_SINCE[0] || (major === SYNC_ALWAYS_SINCE[0] && minor >= SYNC_ALWAYS_SINCE[1]);
  return supports
    ? null
    : `nats-server ${version} does not support sync_interval: always (since ${SYNC_ALWAYS_SINCE.join('.')})`;
}

export const nats: Peer = {
  name: 'nats',
  durability:
    'written to the files of two of three nodes, which are synced every two minutes, not for each message',
  missing: async () => missing('nats-server', '--version') ?? clientMissing(...CLIENTS),
  start: (places) => start(null, places),
};

export const natsSync: Peer = {
  name: 'nats-always',
  durability: 'on the disks of two of three nodes (sync_interval: always)',
  missing: missingSyncAlways,
  start: (places) => start('always', places),
};
