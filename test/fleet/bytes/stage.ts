import { randomBytes } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { MethodDefinition } from '@grpc/grpc-js';
import { JobServiceService, SubmitJobsRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import {
  type Assignment,
  CompleteJobRequest,
  LeaseJobsRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Client } from '../../../src/sdk/client/index.js';
import {
  PACKET_TYPE,
  type PacketName,
  packet,
  REQUEST_MAGIC,
} from '../../../src/server/api/gearman/packets.js';
import type { RealNode } from '../../support/real-cluster.js';
import { SecureCluster } from '../../support/secure-cluster.js';
import { type Request, type Target, WireClient } from './wire.js';

export const LIMIT_BYTES = 384 << 20;
/** The function of all large jobs. */
export const BIG = 'big';
/** Nearly the largest payload in the log, and one in a file. */
export const DOCUMENT = randomBytes(250_000);
export const FILE = randomBytes(4 << 20);

type Method<Q, A> = Pick<MethodDefinition<Q, A>, 'path' | 'requestSerialize' | 'responseDeserialize'>;

export function rpc<Q>(method: Method<Q, unknown>, ...messages: Q[]): Request {
  return { via: 'grpc', path: method.path, parts: messages.map((one) => method.requestSerialize(one)) };
}

export function gearman(name: PacketName, ...args: (string | Buffer)[]): Buffer {
  return packet(REQUEST_MAGIC, PACKET_TYPE[name], args);
}

/** A node with the smallest memory limit, and the calls that prepare a cell. */
export class Stage {
  readonly secure: SecureCluster;
  readonly node: RealNode;
  readonly target: Target;
  readonly client: Client;
  readonly clients: number;
  /** Requests for each client, so that all together carry more than the memory of the node. */
  readonly rounds: number;
  #wire: Promise<WireClient> | null = null;

  private constructor(secure: SecureCluster, clients: number) {
    this.secure = secure;
    this.node = secure.cluster.nodes[0]!;
    const { grpc, http, gearman } = this.node;
    this.target = {
      grpc,
      http,
      gearman,
      secureContext: createSecureContext(secure.tls),
      token: secure.adminToken,
    };
    this.client = secure.cluster.client();
    this.clients = clients;
    this.rounds = Math.ceil(1_600 / clients);
  }

  static async start(clients: number, program: string | undefined): Promise<Stage> {
    const flags = ['--memory-limit-bytes', `${LIMIT_BYTES}`, '--gearman-principal', 'fleet'];
    const secure = await SecureCluster.start({ nodes: 1, flags, program });
    await secure.grant('gearman:fleet', [{ role: 'admin' }]);
    return new Stage(secure, clients);
  }

  /** A request of the HTTP API, such as `POST /v1/lease`, `count` times in a row. */
  http(line: string, body: Buffer = Buffer.alloc(0), count = 1): Request {
    const head = `${line} HTTP/1.1\r\nHost: ${this.target.http}\r\nAuthorization: Bearer ${this.target.token}\r\nContent-Length: ${body.length}\r\n\r\n`;
    const one = body.length === 0 ? [Buffer.from(head)] : [Buffer.from(head), body];
    return { via: 'http', parts: Array.from({ length: count }, () => one).flat() };
  }

  async call<Q, A>(method: Method<Q, A>, message: Q): Promise<A> {
    const request = rpc(method, message);
    this.#wire ??= WireClient.connect(this.target, request);
    const exchange = (await this.#wire).send(request, null);
    exchange.keepsAll = true;
    await exchange.reached(Infinity);
    if (exchange.end !== '') throw new Error(`${method.path}: ${exchange.end}`);
    return method.responseDeserialize(Buffer.concat(exchange.received).subarray(5));
  }

  /** Returns the ids of the jobs. */
  async submit(count: number, payload: Buffer = Buffer.alloc(0), fn = BIG): Promise<string[]> {
    const ids: string[] = [];
    while (ids.length < count) {
      const length = Math.min(count - ids.length, payload.length === 0 ? 1_000 : 16);
      const jobs = Array.from({ length }, () => ({ function: fn, payload }));
      const { results } = await this.call(
        JobServiceService.submitJobs,
        SubmitJobsRequest.fromPartial({ jobs }),
      );
      for (const { jobId, error } of results) {
        if (error) throw new Error(error.message);
        ids.push(jobId);
      }
    }
    return ids;
  }

  /** Leases this many jobs, and waits for them if necessary. */
  async lease(count: number, fn = BIG): Promise<Assignment[]> {
    const leases: Assignment[] = [];
    while (leases.length < count) {
      const request = LeaseJobsRequest.fromPartial({
        workerName: 'stage',
        functions: [fn],
        maxJobs: Math.min(500, count - leases.length),
        wait: { seconds: 10 },
        leaseDuration: { seconds: 3_600 },
      });
      leases.push(...(await this.call(WorkerServiceService.leaseJobs, request)).assignments);
    }
    return leases;
  }

  /** Submits and leases jobs without payloads. */
  async running(count: number, fn = BIG): Promise<Assignment[]> {
    await this.submit(count, undefined, fn);
    return this.lease(count, fn);
  }

  async complete(leases: readonly Assignment[], result: Buffer, dataCount = 0): Promise<void> {
    await inTurns(leases, 16, ({ jobId, leaseToken }) =>
      this.call(
        WorkerServiceService.completeJob,
        CompleteJobRequest.fromPartial({ jobId, leaseToken, result, dataCount }),
      ),
    );
  }

  async remove(): Promise<void> {
    (await this.#wire)?.close();
    await this.secure.remove();
    await this.client.close();
  }
}

/** Maps the items, `width` at a time. */
export async function inTurns<Item, Result>(
  items: readonly Item[],
  width: number,
  map: (item: Item, index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    for (let i = next++; i < items.length; i = next++) results[i] = await map(items[i]!, i);
  };
  await Promise.all(Array.from({ length: width }, work));
  return results;
}
