import { OWN_PAGE_BYTES } from '../../../src/cluster/state/stores.js';
import {
  AT_MOST_ONCE,
  type BlobRef,
  COST_KEY,
  ENDLESS_RETRY,
  type JobSpec,
  type PriorityRank,
  type RetryPolicy,
} from '../../../src/cluster/state/types.js';
import { UlidSource } from '../../../src/shared/common/ulid.js';
import type { SeededRandom } from '../random.js';
import type { WorkloadContext } from './context.js';
import { drawKey, GUEST } from './keys.js';

export const NAMESPACE = 'default';
/** Functions of most jobs. The operator pauses one of them at a time and limits the last one. */
export const FUNCTIONS = ['resize', 'mail', 'index'];
/** The only function that the operator purges. */
export const PURGED_FUNCTION = 'sweep';
/** The function of all jobs that schedules create. */
export const SCHEDULED_FUNCTION = 'report';
export const ALL_FUNCTIONS = [...FUNCTIONS, PURGED_FUNCTION, SCHEDULED_FUNCTION];
/**
 * Functions of the workers that reserve jobs, as Gearman workers do. Reserved jobs can return to the front of their queue without
 * an event in the history, so the checker's rule `order` skips these functions.
 */
export const RESERVED_FUNCTIONS = [FUNCTIONS[2]!, PURGED_FUNCTION];
/** Functions that get concurrency limits, rate limits and ordered keys. */
export const LIMITED_FUNCTIONS = [...FUNCTIONS, PURGED_FUNCTION];
/** Number of leading characters of a ULID that encode its time. */
export const TIME_LENGTH = 10;

const SCHEDULED_RETENTION_MS = 86_400_000;
const FILLER_MAX = 120;
/** Retention periods of ended jobs, in milliseconds. The short ones end during the run. */
const RETENTIONS_MS = [200, 2_000, 10_000, 60_000, 3_600_000];

/** Returns the job with the traceparent of this span. */
export function withSpan(spec: JobSpec, span: number): JobSpec {
  return { ...spec, traceparent: `00-${'1'.repeat(32)}-${String(span + 1).padStart(16, '0')}-01` };
}

/** Creates the job specifications of one client. */
export class SpecSource {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #client: string;
  readonly #ulids: UlidSource;
  #count = 0;

  constructor(context: WorkloadContext, random: SeededRandom, client: string) {
    this.#context = context;
    this.#random = random;
    this.#client = client;
    this.#ulids = new UlidSource(random);
  }

  /** Creates a random specification and adds it to the ledger. `fields`: values that are not random. */
  next(fields: Partial<JobSpec> = {}): JobSpec {
    const { loads, world } = this.#context;
    const key = loads.length > 0 ? drawKey(this.#random, world.now) : '';
    // A key disappears only with the last record of its jobs.
    const retention = key.startsWith(GUEST) ? { retentionMs: this.#random.pick([200, 2_000]) } : {};
    const plain = this.create({ key, ...retention, ...fields });
    let spec = plain.seed % 3 === 0 ? withSpan(plain, 0) : plain;
    if (spec.retry?.maxAttempts === 1 && spec.seed % 2 === 0)
      spec = { ...spec, retry: { ...spec.retry, maxAttempts: AT_MOST_ONCE } };
    if (loads.includes('shared') && spec.seed % 5 > 0)
      spec = { ...spec, metadata: [[COST_KEY, `${spec.seed % 9}`]] };
    this.#context.ledger.add(spec, world.now);
    return spec;
  }

  /** Creates the job of a schedule. Its id is that of the schedule, so it has no entry in the ledger. */
  template(): JobSpec {
    return this.create({
      id: this.id(),
      function: SCHEDULED_FUNCTION,
      uniqueKey: '',
      retentionMs: SCHEDULED_RETENTION_MS,
      runAtWall: 0,
      delayMs: 0,
      startDeadlineWall: 0,
    });
  }

  /** Like `next`, but without a key or an entry in the ledger. */
  create(fields: Partial<JobSpec>): JobSpec {
    const random = this.#random;
    const { profile, wall } = this.#context;
    const isDelayed = random.chance(profile.delayedPermille);
    const hasStartTime = isDelayed && random.chance(400);
    const delayMs = isDelayed ? 1 + random.below(profile.maxDelayMs) : 0;
    return {
      id: this.#ulids.next(wall),
      function: random.chance(40) ? PURGED_FUNCTION : random.pick(FUNCTIONS),
      payload: this.#payload(),
      payloadBlob: null,
      contentType: 'text/plain',
      metadata: [],
      priority: random.pick([0, 1, 1, 1, 2]) as PriorityRank,
      runAtWall: hasStartTime ? wall + delayMs : 0,
      delayMs: isDelayed && !hasStartTime ? delayMs : 0,
      uniqueKey: random.chance(profile.uniquePermille) ? `k${random.below(profile.uniqueKeys)}` : '',
      retry: random.chance(650) ? this.#retry() : null,
      runTimeoutMs: random.chance(80) ? 100 + random.below(1_500) : 0,
      startDeadlineWall: random.chance(60) ? wall + 100 + random.below(delayMs + 4_000) : 0,
      retentionMs: random.chance(350) ? random.pick(RETENTIONS_MS) : -1,
      traceparent: '',
      foreground: false,
      seed: random.u32(),
      ...fields,
    };
  }

  /** Creates a job whose payload is a blob. */
  large(blob: BlobRef): JobSpec {
    return this.next({ payload: Buffer.alloc(0), payloadBlob: blob });
  }

  /** Creates an id for something other than a job. */
  id(): string {
    return this.#ulids.next(this.#context.wall);
  }

  #payload(): Buffer {
    this.#count += 1;
    // Snapshots share the large ones with the spill files.
    const length = this.#random.below(FILLER_MAX) + (this.#count % 50 === 0 ? OWN_PAGE_BYTES : 0);
    return Buffer.from(`${this.#client} ${this.#count} ${'-'.repeat(length)}`);
  }

  #retry(): RetryPolicy {
    const random = this.#random;
    if (random.chance(250)) return ENDLESS_RETRY;
    return {
      maxAttempts: 1 + random.below(4),
      initialBackoffMs: random.pick([1, 50, 300]),
      maxBackoffMs: 1_000,
      multiplierPermille: 2_000,
      jitterPermille: 200,
    };
  }
}
