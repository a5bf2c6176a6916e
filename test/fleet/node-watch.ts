import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { Agent, get as getSecure } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RealNode } from '../support/real-cluster.js';

/** `timeoutSeconds` of the liveness probe of the chart, and the default of Prometheus for a scrape. */
const PROBE_MS = 5_000;
const SCRAPE_MS = 10_000;
const PAUSE_MS = 1_000;
/** Prometheus has its own host, and so its own turns for handshakes. In the queue of the fleet's host, a paced node would drop some. */
const PROMETHEUS_HOST = '127.0.0.4';

/** Watches one node as Kubernetes and Prometheus do, but more often. */
export class NodeWatch {
  readonly node: RealNode;
  /** Failed probes and scrapes, for people. */
  readonly failures: string[] = [];
  /** Highest value of `anonymousBytes`. */
  peakBytes = 0;
  /** Number of TLS connections that clients have begun, over all runs of the node. */
  connections = 0;
  /** True while the node starts, ends or is paused. A probe that overlaps with such a time may fail. */
  #isExcused = false;
  #excuses = 0;
  #scraped = { pid: 0, connections: 0 };
  readonly #agent = new Agent({ keepAlive: true, localAddress: PROMETHEUS_HOST });
  readonly #stop = new AbortController();

  constructor(node: RealNode, { scrapes = true } = {}) {
    this.node = node;
    void this.#repeat('/livez', () => this.#probe());
    if (scrapes) void this.#repeat('/metrics', () => this.#scrape());
  }

  async excused(fault: () => Promise<void>): Promise<void> {
    this.#isExcused = true;
    this.#excuses++;
    await fault();
    this.#isExcused = false;
    this.#excuses++;
  }

  stop(): void {
    this.#stop.abort();
    this.#agent.destroy();
  }

  async #repeat(path: string, request: () => Promise<void>): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const excuses = this.#excuses;
      await request().catch(async (error: unknown) => {
        // A stopping node closes its port shortly before its exit, with which the excuse begins.
        await sleep(PROBE_MS);
        if (this.#isExcused || excuses !== this.#excuses || this.#stop.signal.aborted) return;
        this.failures.push(`${path} of ${this.node.name} failed: ${String(error)}`);
      });
      await sleep(PAUSE_MS);
    }
  }

  async #probe(): Promise<void> {
    this.peakBytes = Math.max(this.peakBytes, anonymousBytes(this.node));
    await bodyOf(get, `http://${this.node.http}/livez`, { agent: false }, PROBE_MS);
  }

  async #scrape(): Promise<void> {
    const { http, pid, credentials } = this.node;
    const headers = { authorization: `Bearer ${credentials.token}` };
    const options = { ...credentials.tls, headers, agent: this.#agent };
    const body = await bodyOf(getSecure, `https://${http}/metrics`, options, SCRAPE_MS);
    const series = /^gearmesh_tls_handshakes(?:_failed)?_total\{.*"(?:grpc|http|gearman)".*\} (\d+)$/gm;
    const connections = [...body.matchAll(series)].reduce((sum, [, count]) => sum + Number(count), 0);
    this.connections += connections - (pid === this.#scraped.pid ? this.#scraped.connections : 0);
    this.#scraped = { pid, connections };
  }
}

/** Returns the memory of a node that the kernel cannot reclaim. */
export function anonymousBytes({ pid }: RealNode): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0) * 1024;
}

function bodyOf(send: typeof get, url: string, options: object, timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    send(url, { ...options, signal: AbortSignal.timeout(timeoutMs) }, (answer) => {
      const { statusCode } = answer;
      text(answer).then(
        (body) => (statusCode === 200 ? resolve(body) : reject(`${statusCode} ${body}`)),
        reject,
      );
    }).on('error', reject);
  });
}
