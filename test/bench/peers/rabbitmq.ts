import { join } from 'node:path';
import { freePorts } from '../../support/ports.js';
import { type Places, used } from '../places.js';
import {
  type AmqpChannel,
  type AmqpConfirmChannel,
  type AmqpConnection,
  client,
  clientMissing,
} from './clients.js';
import { PAYLOAD_BYTES, QUEUES } from './driver.js';
import { Loads } from './loads.js';
import type { Peer } from './peer.js';
import { dataFolder, missing, program } from './programs.js';
import { RabbitNode } from './rabbitmq-node.js';
import { Server } from './server.js';

const NAMES = ['r1', 'r2', 'r3'] as const;
/** Erlang expression for the nodes on which RabbitMQ runs. */
const RUNNING = '[N || N <- [node() | nodes()], rpc:call(N, rabbit, is_running, []) =:= true]';
const lookUp = (queue: string): string =>
  `{ok, Q} = rabbit_amqqueue:lookup(rabbit_misc:r(<<"/">>, queue, <<"${queue}">>))`;
/**
 * Erlang expression for the number of jobs in all queues, waiting or delivered. The counts that AMQP returns do not include
 * delivered jobs.
 */
const TOTAL = `lists:sum([begin
  {ok, Q} = rabbit_amqqueue:lookup(rabbit_misc:r(<<"/">>, queue, Name)),
  {ok, {_, Jobs}, _} = ra:leader_query(amqqueue:get_pid(Q), fun rabbit_fifo:query_messages_total/1),
  Jobs
end || Name <- [${QUEUES.map((name) => `<<"${name}">>`).join(', ')}]])`;

/** A cluster of three nodes, with quorum queues that have a replica on each node. */
export class RabbitCluster {
  readonly #epmd: Server;
  readonly #remove: () => void;
  readonly #nodes: RabbitNode[] = [];
  #connection: AmqpConnection | null = null;

  private constructor(epmd: Server, remove: () => void) {
    this.#epmd = epmd;
    this.#remove = remove;
  }

  /** `canStall`: see `NodePlace`. */
  static async start({ canStall = false } = {}): Promise<RabbitCluster> {
    const folder = dataFolder('rabbitmq');
    const ports = await freePorts(1 + 2 * NAMES.length);
    const epmdPort = ports[0]!;
    const epmd = new Server({
      name: 'epmd',
      command: [program('epmd'), '-port', String(epmdPort), '-address', '127.0.0.1'],
      directory: folder.path,
      log: join(folder.path, 'epmd.log'),
    });
    const cluster = new RabbitCluster(epmd, () => folder.remove());
    try {
      await epmd.untilListening(epmdPort);
      const places = NAMES.map((name, i) => ({
        name,
        canStall,
        port: ports[1 + 2 * i]!,
        distributionPort: ports[2 + 2 * i]!,
      }));
      for (const [i, place] of places.entries()) {
        const node = new RabbitNode(place, places.slice(0, i), folder.path, epmdPort);
        cluster.#nodes.push(node);
        await node.server.untilListening(node.port);
      }
      await cluster.#form();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  async #form(): Promise<void> {
    await this.#untilHealthy();
    for (const queue of QUEUES) await this.#declare(queue, this.#nodes[0]!);
  }

  get pids(): readonly number[] {
    return this.#nodes.map(({ server }) => server.pid);
  }

  async version(): Promise<string> {
    const text = await this.#nodes[0]!.evaluate('rabbit_misc:version()');
    return /\d+(\.\d+)+/.exec(text)?.[0] ?? '?';
  }

  /** Returns the node with the leader of the first queue, then the others. */
  async leaderFirst(): Promise<[RabbitNode, ...RabbitNode[]]> {
    const text = await this.#running().evaluate(`${lookUp(QUEUES[0])}, element(2, amqqueue:get_pid(Q))`);
    const leader = this.#nodes.find((node) => text.includes(`${node.name}@localhost`));
    if (leader === undefined)
      throw new Error(`the leader of the queue is on no node of this cluster: ${text}`);
    return [leader, ...this.#nodes.filter((node) => node !== leader)];
  }

  async left(): Promise<number> {
    return Number(await this.#running().evaluate(TOTAL));
  }

  async purge(): Promise<void> {
    for (const queue of QUEUES) await this.#withChannel(async (channel) => await channel.purgeQueue(queue));
  }

  /** Kills the leader `times` times. The client is connected to another node. The killed node is restarted each time. */
  async failover(times: number): Promise<number[]> {
    const took: number[] = [];
    const payload = Buffer.alloc(PAYLOAD_BYTES, 'x');
    for (let i = 0; i < times; i++) {
      const [leader, other] = await this.leaderFirst();
      await this.#connection?.close();
      this.#connection = null;
      const connection = await client('amqplib').connect(urlOf(other!), { noDelay: true });
      const channel = await connection.createConfirmChannel();
      await publish(channel, payload);
      const exited = leader.server.kill();
      const began = performance.now();
      await publish(channel, payload);
      took.push(performance.now() - began);
      await exited;
      await connection.close();
      leader.server.start();
      await leader.server.untilListening(leader.port);
      await this.#untilHealthy();
    }
    return took;
  }

  async stop(): Promise<void> {
    await this.#connection?.close().catch(() => {});
    await Promise.all([this.#epmd, ...this.#nodes.map(({ server }) => server)].map((one) => one.kill()));
    this.#remove();
  }

  /** Resolves once every node reports that RabbitMQ runs on all nodes. */
  async #untilHealthy(): Promise<void> {
    for (const node of this.#nodes) {
      await node.server.untilReady(async () => {
        const running = await node.evaluate(RUNNING);
        return NAMES.every((name) => running.includes(`${name}@localhost`));
      });
    }
  }

  /** Declares a queue with its leader on this node. */
  async #declare(queue: string, node: RabbitNode): Promise<void> {
    const connection = await client('amqplib').connect(urlOf(node));
    const channel = await connection.createChannel();
    await channel.assertQueue(queue, {
      durable: true,
      arguments: {
        'x-queue-type': 'quorum',
        'x-quorum-initial-group-size': NAMES.length,
        'x-queue-leader-locator': 'client-local',
      },
    });
    await connection.close();
    const members = await node.evaluate(`${lookUp(queue)}, maps:get(nodes, amqqueue:get_type_state(Q))`);
    if (!NAMES.every((name) => members.includes(`${name}@localhost`))) {
      throw new Error(`the queue does not have a replica on every node: ${members}`);
    }
  }

  #running(): RabbitNode {
    return this.#nodes.find(({ server }) => server.running)!;
  }

  async #withChannel<T>(call: (channel: AmqpChannel) => Promise<T>): Promise<T> {
    this.#connection ??= await client('amqplib').connect(urlOf(this.#running()));
    const channel = await this.#connection.createChannel();
    const answer = await call(channel);
    await channel.close();
    return answer;
  }
}

function urlOf({ port }: RabbitNode): string {
  return `amqp://guest:guest@127.0.0.1:${port}`;
}

/**
 * Publishes a job and resolves once it is confirmed. After a failover, the client's node sends the job to the new leader again.
 */
function publish(channel: AmqpConfirmChannel, payload: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    channel.sendToQueue(QUEUES[0], payload, { persistent: true }, (error: unknown) => {
      if (error) reject(new Error(`RabbitMQ rejected the job: ${String(error)}`));
      else resolve();
    });
  });
}

async function start(places: Places): Promise<Loads> {
  const cluster = await RabbitCluster.start();
  return Loads.start({
    version: await cluster.version(),
    batches: '100 pipelined publications',
    driver: 'amqp',
    clients: { submit: 1, work: 1 },
    pids: () => cluster.pids,
    addresses: async () => used(await cluster.leaderFirst(), places).map(({ port }) => `127.0.0.1:${port}`),
    left: () => cluster.left(),
    purge: () => cluster.purge(),
    failover: (times) => cluster.failover(times),
    stop: () => cluster.stop(),
  });
}

export const rabbitmq: Peer = {
  name: 'rabbitmq',
  durability: 'on the disks of two of three nodes (quorum queue, publisher confirm)',
  missing: async () =>
    missing('rabbitmq-server') ?? missing('erl_call') ?? missing('epmd') ?? clientMissing('amqplib'),
  start,
};
