import { ulidOf } from '../encoding/ulid-words.js';
import type { FunctionState } from '../functions.js';
import type { FailureGroup, JobError } from '../types.js';
import { errorSignature } from './error-signature.js';

/** Limits on the groups with a signature. They bound the memory if the masks miss a varying part of a message. */
const GROUPS_PER_FUNCTION_MAX = 100;
const GROUPS_MAX = 2_000;
const EXAMPLES_MAX = 8;

/** The part of `JobRecord` that the groups read. */
interface FailedJob {
  readonly fn: FunctionState;
  readonly seq: number;
  readonly order: number;
  readonly finishedWall: number;
  readonly extras: { readonly error: JobError | null } | null;
  readonly isUnacknowledged: boolean;
  idWord(word: number): number;
}

interface Group {
  /** `JobRecord.order` of its first job. An earlier job with its signature is in the group without a signature. */
  readonly firstOrder: number;
  firstWall: number;
  lastWall: number;
  jobs: number;
  unacknowledged: number;
  code: string;
  message: string;
  /** Its newest jobs, oldest first. */
  readonly examples: { readonly seq: number; readonly id: string }[];
}

/** Counts the failed jobs by function and error signature. Derived from the records and node-local: apply never reads it. */
export class FailureGroups {
  readonly #byFunction = new Map<FunctionState, Map<string, Group>>();
  /** Number of groups with a signature. */
  #size = 0;
  #last: { readonly error: JobError | null; readonly signature: string } = { error: null, signature: '' };

  /** Jobs must be added in ascending `order`. For a job that was kept, that is not the order of their ends. */
  add(job: FailedJob): void {
    const { fn, seq, finishedWall: lastWall } = job;
    const groups = this.#byFunction.get(fn) ?? new Map<string, Group>();
    this.#byFunction.set(fn, groups);
    const own = this.#signatureOf(job);
    const hasRoom = this.#size < GROUPS_MAX && groups.size < GROUPS_PER_FUNCTION_MAX;
    const signature = hasRoom || groups.has(own) ? own : '';
    const { code = '', message = '' } = job.extras?.error ?? {};
    let group = groups.get(signature);
    if (group === undefined) {
      const first = { firstOrder: job.order, firstWall: lastWall };
      group = { ...first, lastWall, jobs: 0, unacknowledged: 0, code, message, examples: [] };
      groups.set(signature, group);
      if (signature !== '') this.#size++;
    }
    group.jobs++;
    group.firstWall = Math.min(group.firstWall, lastWall);
    if (lastWall >= group.lastWall) Object.assign(group, { lastWall, code, message });
    if (group.examples.push({ seq, id: ulidOf((word) => job.idWord(word)) }) > EXAMPLES_MAX)
      group.examples.shift();
    this.countUnacknowledged(job, 1);
  }

  remove(job: FailedJob): void {
    this.countUnacknowledged(job, -1);
    const { groups, signature, group } = this.#find(job);
    const at = group.examples.findIndex(({ seq }) => seq === job.seq);
    if (at >= 0) group.examples.splice(at, 1);
    if (--group.jobs > 0) return;
    groups.delete(signature);
    if (signature !== '') this.#size--;
    if (groups.size === 0) this.#byFunction.delete(job.fn);
  }

  /** Changes the counters if the job is unacknowledged. */
  countUnacknowledged(job: FailedJob, jobs: 1 | -1): void {
    if (!job.isUnacknowledged) return;
    this.#find(job).group.unacknowledged += jobs;
    job.fn.unacknowledged += jobs;
  }

  /** The groups with the most unacknowledged jobs come first, then those with the most jobs. */
  list(among: (namespace: string, fn: string) => boolean): FailureGroup[] {
    const found: FailureGroup[] = [];
    for (const [{ namespace, name, dropped }, groups] of this.#byFunction) {
      if (dropped || !among(namespace, name)) continue;
      for (const [signature, { examples, firstOrder: _, ...group }] of groups)
        found.push({ namespace, function: name, signature, ...group, exampleId: examples.at(-1)?.id ?? '' });
    }
    return found.sort(
      (a, b) => b.unacknowledged - a.unacknowledged || b.jobs - a.jobs || b.lastWall - a.lastWall,
    );
  }

  #find(job: FailedJob): { groups: Map<string, Group>; signature: string; group: Group } {
    const groups = this.#byFunction.get(job.fn)!;
    const own = this.#signatureOf(job);
    const signature = job.order >= (groups.get(own)?.firstOrder ?? Number.POSITIVE_INFINITY) ? own : '';
    return { groups, signature, group: groups.get(signature)! };
  }

  #signatureOf(job: FailedJob): string {
    const error = job.extras?.error ?? null;
    if (error !== this.#last.error)
      this.#last = { error, signature: error === null ? '' : errorSignature(error) };
    return this.#last.signature;
  }
}
