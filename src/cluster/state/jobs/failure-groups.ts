import { OTHER_ERRORS } from '../../../shared/base/text/other-errors.js';
import { ulidOf } from '../encoding/ulid-words.js';
import type { FunctionState } from '../functions.js';
import { mixText } from '../tables/hash.js';
import type { FailureGroup, JobError } from '../types.js';
import { errorSignature, exactSignature } from './error-signature.js';

/** Limits on the groups with a signature. They bound the memory if the masks miss a varying part of a message. */
const GROUPS_PER_FUNCTION_MAX = 100;
const GROUPS_MAX = 2_000;
const EXAMPLES_MAX = 8;
/** Bounds the size of `Group.hashes`. A collision only keeps a signature in the group of other errors. */
const HASH_MASK = 2 ** 20 - 1;

/** The part of `JobRecord` that the groups read. */
interface FailedJob {
  readonly fn: FunctionState;
  readonly seq: number;
  readonly finishedWall: number;
  readonly extras: { readonly error: JobError | null } | null;
  readonly isUnacknowledged: boolean;
  idWord(word: number): number;
}

interface Group {
  /** The filter that selects its jobs. */
  readonly signature: string;
  /** Only in the group of other errors: the number of its jobs by the hash of their signature. */
  readonly hashes: Map<number, number> | null;
  firstWall: number;
  lastWall: number;
  jobs: number;
  unacknowledged: number;
  code: string;
  message: string;
  /** The job that has the message; 0: it has left the group, and the message is that of the signature. */
  messageSeq: number;
  /** Its newest jobs, oldest first. */
  readonly examples: { readonly seq: number; readonly id: string }[];
}

const hashOf = (signature: string): number => mixText(signature, 0) & HASH_MASK;

function countHash({ hashes }: Group, signature: string, change: 1 | -1): void {
  if (hashes === null) return;
  const hash = hashOf(signature);
  const jobs = (hashes.get(hash) ?? 0) + change;
  if (jobs === 0) hashes.delete(hash);
  else hashes.set(hash, jobs);
}

/**
 * Counts the failed jobs by function and error signature. All jobs of a function with one signature are in the same group. Derived
 * from the records and node-local: apply reads only `FunctionState.unacknowledged`.
 */
export class FailureGroups {
  readonly #byFunction = new Map<FunctionState, Map<string, Group>>();
  /** Number of groups with a signature. */
  #size = 0;
  #last: { readonly error: JobError | null; readonly signature: string } = { error: null, signature: '' };

  /** Jobs must be added in ascending `JobRecord.order`. For a job that was kept, that is not the order of their ends. */
  add(job: FailedJob): void {
    const { fn, seq, finishedWall: lastWall } = job;
    const groups = this.#byFunction.get(fn) ?? new Map<string, Group>();
    this.#byFunction.set(fn, groups);
    const own = this.#signatureOf(job);
    const hasRoom = this.#size < GROUPS_MAX && groups.size < GROUPS_PER_FUNCTION_MAX;
    const hasOwn = groups.has(own) || (hasRoom && !groups.get('')?.hashes?.has(hashOf(own)));
    const signature = hasOwn ? own : '';
    const { code = '', message = '' } = job.extras?.error ?? {};
    let group = groups.get(signature);
    if (group === undefined) {
      const kind =
        signature === ''
          ? { signature: OTHER_ERRORS, hashes: new Map<number, number>() }
          : { signature: exactSignature(signature), hashes: null };
      group = {
        ...kind,
        firstWall: lastWall,
        lastWall,
        jobs: 0,
        unacknowledged: 0,
        code,
        message,
        messageSeq: seq,
        examples: [],
      };
      groups.set(signature, group);
      if (signature !== '') this.#size++;
    }
    group.jobs++;
    countHash(group, own, 1);
    group.firstWall = Math.min(group.firstWall, lastWall);
    if (lastWall >= group.lastWall) Object.assign(group, { lastWall, code, message, messageSeq: seq });
    if (group.examples.push({ seq, id: ulidOf((word) => job.idWord(word)) }) > EXAMPLES_MAX)
      group.examples.shift();
    this.countUnacknowledged(job, 1);
  }

  remove(job: FailedJob): void {
    this.countUnacknowledged(job, -1);
    const { groups, signature, group } = this.#find(job);
    countHash(group, this.#signatureOf(job), -1);
    const at = group.examples.findIndex(({ seq }) => seq === job.seq);
    if (at >= 0) group.examples.splice(at, 1);
    if (group.messageSeq === job.seq) {
      // The message can have personal data, which must go with its job.
      const code = signature === '' ? '' : group.code;
      Object.assign(group, { code, message: signature.slice(code.length + 2), messageSeq: 0 });
    }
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

  /** True if this failed job is in the group of other errors. */
  isAmongOthers(job: FailedJob): boolean {
    return this.#byFunction.get(job.fn)?.has('') === true && this.#find(job).signature === '';
  }

  /** The groups with the most unacknowledged jobs come first, then those with the most jobs. */
  list(among: (namespace: string, fn: string) => boolean): FailureGroup[] {
    const found: FailureGroup[] = [];
    for (const [{ namespace, name, dropped }, groups] of this.#byFunction) {
      if (dropped || !among(namespace, name)) continue;
      for (const { examples, hashes: _, messageSeq: __, ...group } of groups.values())
        found.push({ namespace, function: name, ...group, exampleId: examples.at(-1)?.id ?? '' });
    }
    return found.sort(
      (a, b) => b.unacknowledged - a.unacknowledged || b.jobs - a.jobs || b.lastWall - a.lastWall,
    );
  }

  #find(job: FailedJob): { groups: Map<string, Group>; signature: string; group: Group } {
    const groups = this.#byFunction.get(job.fn)!;
    const own = this.#signatureOf(job);
    const signature = groups.has(own) ? own : '';
    return { groups, signature, group: groups.get(signature)! };
  }

  #signatureOf(job: FailedJob): string {
    const error = job.extras?.error ?? null;
    if (error !== this.#last.error)
      this.#last = { error, signature: error === null ? '' : errorSignature(error) };
    return this.#last.signature;
  }
}
