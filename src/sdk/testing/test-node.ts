import { rejectUnknown } from '../../shared/model/known-options.js';
import type { JobInfo } from '../../shared/model/types.js';
import { Client, positive } from '../client/client.js';
import type { WorkerOptions } from '../worker/types.js';
import { Worker } from '../worker/worker.js';
import { drain, jobsOf } from './drain.js';
import { NodeProcess } from './node-process.js';

const DRAIN_MS = 30_000;

/** A running node for tests. `stop`, or the end of the scope of `await using`, removes it. */
export interface TestNode {
  /** `host:port` for the option `endpoints`, or for the variable `GEARMESH_ENDPOINT`. */
  readonly endpoint: string;
  /** Address of the dashboard and the HTTP API, e.g. `http://127.0.0.1:41234`. */
  readonly url: string;
  /** Client of this node, which is closed with it. Like any client and worker, it uses the namespace in `GEARMESH_NAMESPACE`. */
  readonly client: Client;
  /** Returns a new worker of this node, which is stopped with the node. Register its handlers, then call its `start`. */
  worker(options?: Omit<WorkerOptions, 'endpoints'>): Worker;
  /**
   * Waits until all jobs of all namespaces have ended, including the jobs that handlers submit. Resolves with the jobs that have failed
   * for good since the previous call, in the view `full`.
   *
   * Whenever no job can run, all delayed jobs are queued in the order of their times. This skips delays, debounces, backoffs, snoozes
   * and the pauses of keys. Rate limits, schedules and the windows of unique keys keep their real times.
   *
   * Rejects with WRONG_STATE if a job cannot end, e.g. because it has no worker or its group is open, and with TIMED_OUT after
   * `timeoutMs`, by default 30,000. The message names the function and the cause.
   */
  drain(options?: { readonly timeoutMs?: number }): Promise<{ readonly failed: readonly JobInfo[] }>;
  /** Stops the workers of `worker` without waiting for their jobs, closes `client`, ends the node and deletes its data. */
  stop(): Promise<void>;
  /** Calls `stop`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a real cluster of one node in a child process, on free ports of 127.0.0.1 and with a temporary folder. It has no TLS, no
 * access control and no Gearman port, and takes no settings from `GEARMESH_` variables. The node ends with this process at the latest.
 * Rejects with the log of the node if it does not start. The SDK needs real timers, so do not fake them meanwhile.
 *
 * @example
 * await using node = await startNode();
 * await node.worker().handle(sendMail, send).start();
 * await node.client.submit(sendMail, mail, { delayMs: 3_600_000 });
 * const { failed } = await node.drain();
 */
export async function startNode(
  options: {
    /** Further flags of `gearmesh server`, except `--log-level` and `--log-format`. `--listen-grpc` replaces the free port. */
    readonly flags?: readonly string[];
  } = {},
): Promise<TestNode> {
  rejectUnknown('options', options, { flags: true });
  const node = await NodeProcess.start(options.flags ?? []);
  const endpoints = node.grpc;
  const client = new Client({ endpoints });
  const workers: Worker[] = [];
  /** The drain has its own clients, because a test may close `client`. */
  const clients = new Map<string, Client>();
  const clientOf = (namespace: string): Client => {
    if (!clients.has(namespace))
      clients.set(namespace, new Client({ endpoints, namespace, refusedMs: 1_000 }));
    return clients.get(namespace)!;
  };
  /** Failures that `drain` has returned. */
  const reported = new Set<string>();
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopped ??= Promise.all(workers.map((worker) => worker.stop({ timeoutMs: 0 })))
      .then(() => Promise.all([client, ...clients.values()].map((one) => one.close())))
      .then(() => {})
      .finally(() => node.stop());
    return stopped;
  };
  return {
    endpoint: endpoints,
    url: `http://${node.http}`,
    client,
    worker(workerOptions = {}) {
      const worker = new Worker({ ...workerOptions, endpoints });
      workers.push(worker);
      return worker;
    },
    async drain(drainOptions = {}) {
      rejectUnknown('options', drainOptions, { timeoutMs: true });
      const failed: JobInfo[] = [];
      for (const queue of await drain(clientOf, positive('timeoutMs', drainOptions.timeoutMs ?? DRAIN_MS))) {
        for (const job of queue.kept.failed > 0 ? await jobsOf(clientOf, queue, ['failed'], 'full') : []) {
          const failure = `${job.id} ${job.finishedAt?.getTime()}`;
          if (!reported.has(failure)) failed.push(job);
          reported.add(failure);
        }
      }
      return { failed };
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
