import type { ClusterMember } from '../../../cluster/node/contract/interface.js';
import type { LiveSource } from '../source.js';
import { BUCKETS, type StartTimes } from './start-times.js';

/** What only a node itself can measure. Times are wall ms. */
export interface NodeReport {
  /** Start of the process. */
  readonly startedAt: number;
  /** See `StartTimes`. */
  readonly starts: readonly number[];
  /** -1: unknown. */
  readonly diskFreeBytes: number;
  readonly certificateExpiresAt: number;
  readonly certificateSeenAt: number;
}

/** Collects the reports of all nodes. */
export class NodeReports {
  readonly #source: LiveSource;
  readonly #starts: StartTimes;
  readonly #reports = new Map<string, NodeReport>();
  /** Nodes with an unanswered request. */
  readonly #asked = new Set<string>();
  readonly #own: { -readonly [Field in Exclude<keyof NodeReport, 'starts'>]: number };
  #newStarts = new Array<number>(BUCKETS).fill(0);

  constructor(source: LiveSource, starts: StartTimes) {
    this.#source = source;
    this.#starts = starts;
    this.#own = {
      startedAt: source.clock.wallMs(),
      diskFreeBytes: -1,
      certificateExpiresAt: 0,
      certificateSeenAt: 0,
    };
    this.#receive(source.node.name, this.own());
  }

  own(): NodeReport {
    const expiresAt = this.#source.certificateExpiresAt();
    if (expiresAt !== this.#own.certificateExpiresAt)
      this.#own.certificateSeenAt = this.#source.clock.wallMs();
    this.#own.certificateExpiresAt = expiresAt;
    return { ...this.#own, starts: [...this.#starts.counts] };
  }

  /** Undefined for a node that is unreachable. */
  of(node: string): NodeReport | undefined {
    return this.#reports.get(node);
  }

  /** Requests new reports. Returns the histogram of the starts that were reported since the last call. */
  collect(members: readonly ClusterMember[]): readonly number[] {
    for (const { name, reachable } of members) {
      if (!reachable) this.#reports.delete(name);
      else if (!this.#asked.has(name)) void this.#request(name);
    }
    this.#receive(this.#source.node.name, this.own());
    const starts = this.#newStarts;
    this.#newStarts = starts.map(() => 0);
    return starts;
  }

  async #request(node: string): Promise<void> {
    const source = this.#source;
    this.#asked.add(node);
    if (node === source.node.name) this.#own.diskFreeBytes = await source.diskFreeBytes().catch(() => -1);
    else this.#receive(node, await source.ask(node, 'report').catch(() => null));
    this.#asked.delete(node);
  }

  #receive(node: string, report: unknown): void {
    if (!isReport(report)) return;
    const before = this.#reports.get(node);
    this.#reports.set(node, report);
    if (before?.startedAt !== report.startedAt) return;
    for (let i = 0; i < BUCKETS; i++) this.#newStarts[i]! += report.starts[i]! - before.starts[i]!;
  }
}

function isReport(body: unknown): body is NodeReport {
  const { starts, startedAt, diskFreeBytes, certificateExpiresAt, certificateSeenAt } = (body ??
    {}) as NodeReport;
  if (!Array.isArray(starts) || starts.length !== BUCKETS) return false;
  return [...starts, startedAt, diskFreeBytes, certificateExpiresAt, certificateSeenAt].every(
    Number.isFinite,
  );
}
