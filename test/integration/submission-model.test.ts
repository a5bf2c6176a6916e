/**
 * Goal: the submissions of a client keep their promises in any mix of calls, payload sizes, schemas, middleware, conditions, aborts and
 * broken connections. A seed determines the calls and the faults, but not their timing, so a failure may need several runs.
 */

import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  type CallOptions,
  Client,
  defineJob,
  GearmeshError,
  type JobInfo,
  type JobOptions,
} from '../../src/sdk/client/index.js';
import { JobIdGenerator } from '../../src/sdk/client/submission/ulid.js';
import { answersOf } from '../../src/shared/model/errors.js';
import { SeededRandom } from '../simulator/random.js';
import { type Link, startLink } from '../support/link.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';
import { seeds } from '../support/tier.js';

const CALLS = 40;
/** An upload gives up after ten retries. */
const CUTS_MAX = 6;
const SMALL_BYTES = 10;
/** Bytes of a payload that goes in a message if the limit of the cluster permits it, of medium ones, and of one that is uploaded. */
const LARGER_BYTES = [5_000, 260 << 10, 260 << 10, 513 << 10];
const METHODS = ['submit', 'submit', 'submit', 'run', 'run', 'list', 'allOrNothing'] as const;

interface Job {
  /** Position in the order of the calls. It is sent as metadata, because the caller does not know most ids. */
  readonly number: number;
  readonly fn: string;
  readonly key: string | undefined;
  readonly text: string;
  /** A `stream` can be read only once, and an `opener` again. */
  readonly form: 'text' | 'schema' | 'stream' | 'opener';
  /** Time that the schema takes, and then the middleware. */
  readonly delaysMs: readonly [number, number];
  readonly refusedBy: 'schema' | 'middleware' | undefined;
  readonly after: Job | undefined;
  readonly chosenId: string | undefined;
  /** The chosen id, or that of the run. */
  knownId: string | undefined;
  /** For each call with this job: the id that was accepted, or the error. */
  readonly ends: (string | Error)[];
}

interface Call {
  readonly method: (typeof METHODS)[number];
  readonly jobs: readonly Job[];
  /** The caller stops waiting after `limitMs`, or when the connections are cut next. */
  readonly limit: 'abort' | 'timeout' | 'cut' | 'none';
  readonly limitMs: number;
}

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
});
afterAll(() => cluster.remove());

/** Draws calls and makes them. */
class Caller {
  readonly calls: Call[] = [];
  readonly jobs: Job[] = [];
  readonly #client: Client;
  readonly #random: SeededRandom;
  readonly #hasMiddleware: boolean;
  /** Share of the larger payloads, per mille. With few of them, most jobs are sent at once. */
  readonly #larger: number;
  readonly #ids = new JobIdGenerator();
  #nextCut = new AbortController();

  constructor(client: Client, random: SeededRandom) {
    this.#client = client;
    this.#random = random;
    this.#larger = random.pick([30, 200, 500]);
    this.#hasMiddleware = random.chance(350);
    if (!this.#hasMiddleware) return;
    client.use(async ({ metadata }, next) => {
      const { delaysMs, refusedBy } = this.jobs[Number(metadata.number)]!;
      if (delaysMs[1] > 0) await sleep(delaysMs[1]);
      if (refusedBy === 'middleware') throw new RangeError('refused');
      await next();
    });
  }

  draw(): Call {
    const random = this.#random;
    const method = random.pick(METHODS);
    const isList = method === 'list' || method === 'allOrNothing';
    const known = this.jobs.filter((job) => job.knownId !== undefined).slice(-3);
    const jobs = Array.from({ length: isList ? 1 + random.below(4) : 1 }, (): Job => {
      const form = random.pick([
        'text',
        'text',
        'text',
        'schema',
        isList ? 'text' : random.pick(['stream', 'opener'] as const),
      ] as const);
      const refuser = form === 'schema' ? 'schema' : this.#hasMiddleware ? 'middleware' : undefined;
      const chosenId = random.chance(300) ? this.#ids.next() : undefined;
      const number = this.jobs.length;
      this.jobs.push({
        number,
        fn: random.pick(['f', 'f', 'g']),
        key: random.pick([undefined, 'a', 'a', 'b']),
        text: `${number}`.padEnd(
          method !== 'allOrNothing' && random.chance(this.#larger) ? random.pick(LARGER_BYTES) : SMALL_BYTES,
        ),
        form,
        delaysMs: [random.below(10), random.pick([0, 0, 1, 10])],
        refusedBy: random.chance(50) ? refuser : undefined,
        after: random.chance(200) ? random.pick(known) : undefined,
        chosenId,
        knownId: chosenId,
        ends: [],
      });
      return this.jobs[number]!;
    });
    const limit = random.chance(300) ? random.pick(['abort', 'timeout', 'cut', 'cut'] as const) : 'none';
    const call: Call = { method, jobs, limit, limitMs: random.below(2 ** random.below(9)) };
    this.calls.push(call);
    return call;
  }

  /** Records how the call ends. Never rejects. */
  async make({ method, jobs, limit, limitMs }: Call): Promise<void> {
    const options: CallOptions = {
      abort: { signal: limitMs === 0 ? AbortSignal.abort() : AbortSignal.timeout(limitMs) },
      timeout: { timeoutMs: 1 + limitMs },
      cut: { signal: this.#nextCut.signal },
      none: {},
    }[limit];
    const slots = jobs.map((job) => job.ends.push(new Error('the call has not ended')) - 1);
    const ends = await this.#send(method, jobs, options).catch((error: Error) => jobs.map(() => error));
    for (const [i, job] of jobs.entries()) job.ends[slots[i]!] = ends[i]!;
  }

  /** Cuts the connections after some more bytes. It may first hold back the answers, so that the client repeats accepted jobs. */
  async cutSoon(link: Link): Promise<void> {
    const random = this.#random;
    const [bytes, silentMs] = [random.below(2 ** random.below(21)), random.pick([0, 20, 50])];
    await link.carried(link.sent + bytes);
    link.speed.down = 0;
    if (silentMs > 0) await sleep(silentMs);
    link.cut();
    const passed = this.#nextCut;
    this.#nextCut = new AbortController();
    // The client then knows of the cut, and its jobs wait for the next connection.
    await sleep(10);
    link.speed.down = Infinity;
    passed.abort();
  }

  async #send(method: Call['method'], jobs: readonly Job[], call: CallOptions): Promise<(string | Error)[]> {
    const inputs = jobs.map(inputOf);
    if (method === 'list' || method === 'allOrNothing') {
      const results = await answersOf(
        this.#client.submitMany(inputs, { ...call, allOrNothing: method !== 'list' }),
      );
      return results.map((result) => (result instanceof Error ? result : result.jobId));
    }
    const { function: fn, payload, ...options } = inputs[0]!;
    if (method === 'submit') return [(await this.#client.submit(fn, payload, { ...options, ...call })).jobId];
    const run = this.#client.run(fn, payload, { ...options, ...call });
    jobs[0]!.knownId = run.jobId;
    await run[Symbol.asyncIterator]().next();
    run.close();
    return [run.jobId];
  }
}

/** The result has the type of a job with a name and a text, because the overloads of `Client` accept no union. */
function inputOf(job: Job): JobOptions & { function: string; payload: string } {
  const { number, fn, key, text, form, delaysMs, refusedBy, after, chosenId } = job;
  const validate = async (value: unknown) => {
    await sleep(delaysMs[0]);
    return refusedBy === 'schema' ? { issues: [{ message: 'refused' }] } : { value };
  };
  const open = (): Readable => Readable.from([text.slice(0, 5), text.slice(5)]);
  return {
    function: (form === 'schema'
      ? defineJob(fn, { input: { '~standard': { version: 1, validate } } })
      : fn) as string,
    payload: (form === 'stream' ? open() : form === 'opener' ? open : text) as string,
    key,
    metadata: { number: `${number}` },
    ...(chosenId === undefined ? {} : { id: chosenId }),
    ...(after === undefined ? {} : { after: [after.knownId!] }),
  };
}

const sha256 = (bytes: string | Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
const isAccepted = (job: Job): boolean => typeof job.ends[0] === 'string';
/** Only the middleware of this test throws RangeError. */
const deniesJob = (end: string | Error): boolean =>
  end instanceof RangeError || (end instanceof GearmeshError && end.outcome === 'NOT_APPLIED');

/** Returns the broken promises. `stored` has the jobs of the cluster in the order of their acceptance. */
function violations(calls: readonly Call[], stored: readonly JobInfo[], connections: number): string[] {
  const found: string[] = [];
  const copiesOf = (job: Job): JobInfo[] =>
    stored.filter(({ metadata }) => metadata.number === `${job.number}`);
  const latestOfLine = new Map<string, number>();
  for (const { method, jobs, limit } of calls) {
    for (const job of jobs) {
      const need = (isKept: boolean, promise: string): void => {
        if (!isKept)
          found.push(
            `${promise}: job ${job.number} (${method}, ${job.form}, ${job.text.length} bytes), ${job.ends}`,
          );
      };
      const copies = copiesOf(job);
      const [copy] = copies;
      need(copies.length <= 1, 'one job for each submission');
      need(
        job.ends.every((end) => typeof end !== 'string' || end === copy?.id),
        'success means that the job exists',
      );
      need(copy === undefined || !job.ends.every(deniesJob), 'NOT_APPLIED means that no job exists');
      need(method !== 'allOrNothing' || copies.length === copiesOf(jobs[0]!).length, 'all or nothing');
      const mayFail =
        limit !== 'none' ||
        jobs.some(({ refusedBy }) => refusedBy !== undefined) ||
        (method === 'allOrNothing' ? jobs : [job]).some(
          ({ after }) => after !== undefined && !isAccepted(after),
        ) ||
        (job.form === 'stream' && (job.ends[0] as GearmeshError).reason === 'PAYLOAD_LOST');
      need(mayFail || isAccepted(job), 'a failure has a cause');
      if (copy === undefined) continue;
      const digest = copy.payloadBlob
        ? Buffer.from(copy.payloadBlob.sha256).toString('hex')
        : sha256(copy.payload);
      need(digest === sha256(job.form === 'schema' ? `"${job.text}"` : job.text), 'the payload is intact');
      need(job.refusedBy === undefined, 'a refused job is not sent');
      if (!isAccepted(job) || (job.key === undefined && connections > 1)) continue;
      const line = `${job.fn} ${job.key}`;
      need(stored.indexOf(copy) > (latestOfLine.get(line) ?? -1), 'the order of each function and key');
      latestOfLine.set(line, stored.indexOf(copy));
    }
  }
  return found;
}

it.each(seeds(10, 150))(
  'seed %i: jobs keep their order, exist once, and have true outcomes',
  async (seed) => {
    const random = new SeededRandom(seed);
    const namespace = `seed-${seed}`;
    const link = await startLink(cluster.endpoints[0]!);
    onTestFinished(() => link.close());
    const connections = random.pick([1, 1, 3]);
    const transport = random.pick(['auto', 'grpc'] as const);
    const client = new Client({
      endpoints: link.address,
      namespace,
      connections,
      transport,
      timeoutMs: WAIT_MS,
    });
    // After an upload, a client sends medium payloads in messages.
    if (random.chance(500)) await client.submit('earlier', Buffer.alloc(513 << 10));

    const caller = new Caller(client, random.fork());
    const made: Promise<void>[] = [];
    for (let cuts = random.below(CUTS_MAX + 1); caller.calls.length < CALLS; ) {
      const call = caller.draw();
      made.push(caller.make(call));
      if (call.jobs.every((job) => job.chosenId !== undefined) && random.chance(200))
        made.push(caller.make(call));
      if (random.chance(150) && cuts-- > 0) void caller.cutSoon(link);
      if (random.chance(300)) await sleep(random.below(20));
    }
    await Promise.all(made);
    await client.close();

    const reader = cluster.client({ namespace });
    onTestFinished(() => reader.close());
    const stored: JobInfo[] = [];
    for await (const job of reader.list({ view: 'full' })) stored.push(job);
    expect(violations(caller.calls, stored, connections)).toEqual([]);
  },
);
