import {
  Client,
  GearmeshError,
  type JobInput,
  type JobOptions,
  type SubmitResult,
} from '../../../src/sdk/client/index.js';
import { JobIdGenerator } from '../../../src/sdk/client/submission/ulid.js';
import { answersOf } from '../../../src/shared/model/errors.js';
import type { SeededRandom } from '../../simulator/random.js';
import { type CredentialSource, sdkOptions } from '../security.js';
import { Stoppable } from '../stoppable.js';
import { FUNCTIONS, type Observations, payloadOf, recordedText, seenOf, submitted } from './observations.js';
import { follow } from './watch.js';

/**
 * Time limit of a call, in milliseconds. A submission without a reply is then repeated with the same id until its result is
 * known.
 */
const CALL_MS = 4_000;
const RUN_MS = 60_000;
const RETRY_MS = 300;
/** Age up to which a submission is repeated, in milliseconds. It is below the dedupe window of five minutes. */
const RETRY_MAX_MS = 200_000;
const BATCH_MAX = 8;
/** Share of the single submissions whose payload is uploaded, and its least size, which no message can carry. */
const LARGE_PERMILLE = 20;
const LARGE_BYTES = 600_000;
/** Largest number of jobs that the client remembers. Each call for an existing job picks one of them. */
const REMEMBERED_MAX = 200;
/** Reads and deletions pick from this many of the newest jobs, which may still be running. */
const MAYBE_RUNNING = 20;
/** Watches and cancellations pick from this many of the newest jobs, which may still be waiting. */
const MAYBE_WAITING = 3;
const KEYS = ['red', 'green', 'blue'];

interface NewJob {
  readonly job: string;
  readonly fn: string;
  readonly payload: string;
  readonly options: JobOptions;
  /** In milliseconds since the start of the run; 0: no deadline. */
  readonly startDeadline: number;
}

export interface ClientPlace {
  readonly name: string;
  /** Node that the client uses; '': any. */
  readonly node: string;
  readonly endpoints: readonly string[];
  readonly credentials: CredentialSource;
  /** gRPC addresses of all nodes, for reads and watches on any of them. */
  readonly nodes: readonly { readonly name: string; readonly grpc: string }[];
}

/**
 * A client that makes calls of all kinds. It repeats submissions until their results are known. It makes one call at a time,
 * except that `Client.run` and watches continue in the background.
 */
export class LoadClient {
  readonly #place: ClientPlace;
  readonly #observations: Observations;
  readonly #random: SeededRandom;
  readonly #client: Client;
  readonly #readers: ReadonlyMap<string, Client>;
  readonly #ids = new JobIdGenerator();
  readonly #stopSignal = new Stoppable();
  readonly #background = new Set<Promise<void>>();
  #recent: string[] = [];
  #streamNumber = 0;
  #position = 0;
  #count = 0;

  constructor(place: ClientPlace, observations: Observations, random: SeededRandom) {
    this.#place = place;
    this.#observations = observations;
    this.#random = random;
    const options = { ...sdkOptions(place.credentials), timeoutMs: CALL_MS };
    this.#client = new Client({
      ...options,
      endpoints: place.endpoints,
      transport: random.pick(['auto', 'grpc']),
    });
    this.#readers = new Map(
      place.nodes.map(({ name, grpc }) => [name, new Client({ ...options, endpoints: grpc })]),
    );
  }

  /** Makes calls until `end` is called. After each call, waits for a random time of `everyMs` milliseconds on average. */
  async run(everyMs: number): Promise<void> {
    while (!this.#stopSignal.isEnded) {
      await this.#randomCall();
      await this.#stopSignal.sleep(this.#random.between(0, 2 * everyMs));
    }
    await Promise.all(this.#background);
  }

  end(): void {
    this.#stopSignal.end();
  }

  async close(): Promise<void> {
    await Promise.all([this.#client, ...this.#readers.values()].map((client) => client.close()));
  }

  async #randomCall(): Promise<void> {
    // Of 100 calls: 55 submissions, 9 batches, 4 runs, 20 reads, 5 watches, 4 cancels, 1 retry, 2 deletes.
    const dice = this.#random.below(100);
    if (dice < 55 || this.#recent.length === 0) await this.#submit(this.#newJob(LARGE_PERMILLE));
    else if (dice < 64) await this.#submitBatch();
    else if (dice < 68) this.#inBackground(this.#runOne());
    else if (dice < 88) await this.#read(this.#pickRecent(MAYBE_RUNNING));
    else if (dice < 93) this.#inBackground(this.#watch(this.#pickRecent(MAYBE_WAITING)));
    else if (dice < 97) await this.#change('cancel', this.#pickRecent(MAYBE_WAITING));
    else if (dice < 98) await this.#change('retry', this.#pickRecent(REMEMBERED_MAX));
    else await this.#change('delete', this.#pickRecent(MAYBE_RUNNING));
  }

  /** Picks one of the `last` newest jobs. */
  #pickRecent(last: number): string {
    return this.#random.pick(this.#recent.slice(-last));
  }

  #inBackground(work: Promise<void>): void {
    this.#background.add(work);
    void work.finally(() => this.#background.delete(work));
  }

  #newJob(largePermille = 0): NewJob {
    const random = this.#random;
    const job = this.#ids.next();
    const fn = random.pick(FUNCTIONS);
    const deadlineMs = random.chance(40) ? random.between(1_000, 8_000) : 0;
    // `chance` takes a probability in permille.
    const options: JobOptions = {
      id: job,
      priority: random.pick(['high', 'normal', 'low'] as const),
      ...(random.chance(100) ? { delayMs: Math.round(random.between(50, 4_000)) } : {}),
      ...(random.chance(80) ? { uniqueKey: random.pick(KEYS) } : {}),
      ...(random.chance(100) ? { retry: { maxAttempts: 1 + random.below(4) } } : {}),
      ...(random.chance(30) ? { resultRetentionMs: Math.round(random.between(500, 5_000)) } : {}),
      ...(random.chance(150) ? { runTimeoutMs: Math.round(random.between(1_000, 4_000)) } : {}),
      ...(deadlineMs > 0 ? { startDeadline: new Date(Date.now() + deadlineMs) } : {}),
    };
    const bytes = random.chance(50) ? random.below(20_000) : random.below(200);
    const payload = payloadOf(job, random.chance(largePermille) ? LARGE_BYTES + bytes : bytes);
    this.#observations.submitted.set(job, recordedText(payload));
    return {
      job,
      fn,
      payload,
      options,
      startDeadline: deadlineMs > 0 ? this.#observations.now() + deadlineMs : 0,
    };
  }

  /** Repeats the submission with the same id until its result is known. */
  async #submit(wanted: NewJob): Promise<void> {
    const since = this.#observations.now();
    while (this.#observations.now() - since < RETRY_MAX_MS) {
      const begin = this.#observations.now();
      const result = await this.#client
        .submit(wanted.fn, wanted.payload, wanted.options)
        .catch((error: unknown) => error as Error);
      this.#recordSubmission([wanted], begin, [result], false);
      if (!(result instanceof Error) || !isUnknown(result)) return;
      await this.#waitBeforeRetry();
    }
  }

  async #submitBatch(): Promise<void> {
    const allOrNothing = this.#random.chance(500);
    let left = Array.from({ length: 2 + this.#random.below(BATCH_MAX - 1) }, () => this.#newJob());
    const since = this.#observations.now();
    while (left.length > 0 && this.#observations.now() - since < RETRY_MAX_MS) {
      const begin = this.#observations.now();
      const jobs: JobInput[] = left.map(({ fn, payload, options }) => ({
        function: fn,
        payload,
        ...options,
      }));
      const results = await answersOf(this.#client.submitMany(jobs, { allOrNothing })).then(
        (answers): (SubmitResult | Error)[] => [...answers],
        (error: unknown) => left.map(() => error as Error),
      );
      this.#recordSubmission(left, begin, results, allOrNothing);
      left = left.filter((_, i) => isUnknown(results[i]));
      if (left.length > 0) await this.#waitBeforeRetry();
    }
  }

  #recordSubmission(
    jobs: readonly NewJob[],
    begin: number,
    results: readonly (SubmitResult | Error)[],
    allOrNothing: boolean,
  ): void {
    const { name, node } = this.#place;
    const call = `${name}/${this.#count++}`;
    // The checker expects the jobs of one stream to keep their order. If a submission gets no reply, later submissions may
    // overtake it. They are therefore recorded in a new stream.
    const isOrdered = results.every((result) => !isUnknown(result));
    const stream = `${name}/${this.#streamNumber}`;
    if (!isOrdered) this.#streamNumber++;
    jobs.forEach((wanted, i) => {
      const result = results[i]!;
      const failed = result instanceof Error ? result : null;
      if (failed === null) {
        const { jobId } = result as SubmitResult;
        this.#observations.acknowledged(jobId);
        this.#remember(jobId);
      }
      this.#observations.recorder.note({
        type: 'submit',
        ...this.#observations.endCall(name, node, begin, failed),
        ...submitted(wanted.job, wanted.fn, wanted.payload, begin, wanted.options, wanted.startDeadline),
        stream: isUnknown(result) ? `${call}/${i}` : stream,
        position: this.#position++,
        call,
        allOrNothing,
        answer:
          failed === null
            ? {
                job: (result as SubmitResult).jobId,
                disposition: recorded((result as SubmitResult).disposition),
              }
            : null,
      });
    });
  }

  /** Submits a job with `Client.run`, which follows the job to its end even if nodes fail meanwhile. */
  async #runOne(): Promise<void> {
    const { job, fn, payload, options, startDeadline } = this.#newJob(LARGE_PERMILLE);
    const { name, node } = this.#place;
    const begin = this.#observations.now();
    const run = this.#client.run(fn, payload, { ...options, timeoutMs: RUN_MS });
    const asked = submitted(job, fn, payload, begin, options, startDeadline);
    const own = {
      stream: `${name}/run/${job}`,
      position: 0,
      call: `${name}/run/${job}`,
      allOrNothing: false,
    };
    let known = false;
    try {
      for await (const event of run) {
        if (event.type !== 'accepted') continue;
        known = true;
        this.#observations.acknowledged(event.jobId);
        this.#observations.recorder.note({
          type: 'submit',
          ...this.#observations.endCall(name, node, begin, null),
          ...asked,
          ...own,
          answer: { job: event.jobId, disposition: recorded(event.disposition ?? 'same-id') },
        });
      }
    } catch (error) {
      if (known) return;
      const call = this.#observations.endCall(name, node, begin, error);
      this.#observations.recorder.note({ type: 'submit', ...call, ...asked, ...own, answer: null });
      return;
    }
    await this.#read(run.jobId);
  }

  async #read(job: string): Promise<void> {
    const [node, client] = this.#random.pick([...this.#readers]);
    const consistency = this.#random.chance(700) ? 'linearizable' : 'local';
    const begin = this.#observations.now();
    const options = {
      view: 'full',
      consistency: consistency === 'local' ? 'eventual' : consistency,
    } as const;
    const found = await client.get(job, options).catch((error: unknown) => error as Error);
    const isAbsent = found instanceof GearmeshError && found.reason === 'NOT_FOUND';
    const failed = found instanceof Error && !isAbsent ? found : null;
    this.#observations.recorder.note({
      type: 'read',
      ...this.#observations.endCall(this.#place.name, node, begin, failed),
      job,
      consistency,
      answer: failed !== null ? null : isAbsent ? 'absent' : seenOf(found as Exclude<typeof found, Error>),
    });
  }

  async #change(type: 'cancel' | 'retry' | 'delete', job: string): Promise<void> {
    const begin = this.#observations.now();
    const failed = await this.#client[type](job).then(
      () => null,
      (error: unknown) => error,
    );
    const { name, node } = this.#place;
    this.#observations.recorder.note({ type, ...this.#observations.endCall(name, node, begin, failed), job });
  }

  async #watch(job: string): Promise<void> {
    const { name, grpc } = this.#random.pick(this.#place.nodes);
    const watch = `${this.#place.name}/watch/${this.#count++}`;
    await follow({
      endpoint: grpc,
      credentials: this.#place.credentials(),
      node: name,
      job,
      watch,
      observations: this.#observations,
      signal: this.#stopSignal.signal,
    });
  }

  #remember(job: string): void {
    this.#recent.push(job);
    if (this.#recent.length > REMEMBERED_MAX) this.#recent = this.#recent.slice(-REMEMBERED_MAX / 2);
  }

  /** Waits before a repetition. `end` does not shorten the wait: submissions are repeated even after the load has ended. */
  #waitBeforeRetry(): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

function isUnknown(result: unknown): boolean {
  return result instanceof GearmeshError && result.outcome === 'UNKNOWN';
}

/** For the checker, a replacement is a join. */
function recorded(disposition: SubmitResult['disposition']) {
  return disposition === 'replaced' ? 'coalesced' : disposition;
}
