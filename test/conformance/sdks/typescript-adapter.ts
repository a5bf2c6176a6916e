/** The adapter of the TypeScript SDK. */
import { EventEmitter, on } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import * as v from 'valibot';
import {
  Client,
  defineJob,
  type FailedJob,
  type GearmeshError,
  JobEndedError,
  type SubmitMiddleware,
} from '../../../src/sdk/client/index.js';
import {
  type BatchHandler,
  type Handler,
  NonRetryableError,
  Snooze,
  type StepError,
  type Steps,
  Worker,
} from '../../../src/sdk/worker/index.js';
import type { Command, Event, Planned, Request, Step, Wrap } from '../protocol.js';

const numbers = v.array(v.union([v.number(), v.bigint()]));
const greet = defineJob('greet', { input: v.object({ name: v.string(), numbers }) });
const batched = defineJob('batched', { input: v.string() });
const once = defineJob<string, void>('once', { retry: { atMostOnce: true } });
const alert = defineJob<FailedJob, FailedJob>('alert');
const watched = defineJob<string, void>('watched', { onFailure: alert });
const defined = defineJob<string, void>('defined', {
  retry: { maxAttempts: 3, initialBackoffMs: 10, maxBackoffMs: 20 },
  runTimeoutMs: 600_000,
  resultRetentionMs: 3_600_000,
  priority: 'low',
  uniqueKey: () => 'u',
});
const withOptions = (fn: string): typeof once | undefined =>
  [once, defined, watched].find(({ name }) => name === fn);

const print = (event: Event): void => void process.stdout.write(`${JSON.stringify(event)}\n`);
const bytes = (text: string): Buffer => Buffer.from(text, 'base64');
const base64 = (content: Uint8Array): string => Buffer.from(content).toString('base64');

/** The name of an event is a lease token. */
const steps = new EventEmitter();
const timeoutMs = Number(process.env.ADAPTER_TIMEOUT_MS) || undefined;
const named = process.env.ADAPTER_ENDPOINT ? { endpoints: [process.env.ADAPTER_ENDPOINT] } : {};
/** Number of the steps with `drift` so far. */
let drifts = 0;
let client: Client | undefined;
let worker: Worker;
let stopMs: number;

const handler: Handler = async (job, ctx) => {
  if (job.metadata.block !== undefined) readFileSync(job.metadata.block);
  const token = ctx.leaseToken;
  const instructions = on(steps, String(token)) as AsyncIterable<[Step]>;
  print({
    is: 'job',
    token,
    id: job.id,
    function: job.function,
    attempt: ctx.attempt,
    payload: base64(job.payload),
    key: job.key,
    metadata: job.metadata,
    schedule_id: job.scheduleId,
    nominal_ms: job.nominalAt?.getTime(),
    checkpoint: job.checkpoint === undefined ? undefined : base64(job.checkpoint as Uint8Array),
  });
  if (job.function !== 'unaware')
    ctx.signal.addEventListener('abort', () => print({ is: 'aborted', token, why: ctx.signal.reason.kind }));
  for await (const [step] of instructions) {
    switch (step.how) {
      case 'progress':
        ctx.progress(step.done, step.total);
        break;
      case 'cost':
        ctx.cost = step.cost;
        break;
      case 'log':
        ctx.log(step.text);
        break;
      case 'checkpoint': {
        const [saved] = await Promise.allSettled([ctx.checkpoint(bytes(step.value))]);
        print({ is: 'saved', token, ok: saved.status === 'fulfilled' });
        break;
      }
      case 'return':
        return bytes(step.result);
      case 'permanent':
        throw wrapped(new NonRetryableError(step.message), step.wrap);
      case 'retry':
        throw wrapped(
          ctx.later({ afterMs: step.ms, pauseKey: step.pause_key, pauseLimit: step.pause_limit }),
          step.wrap,
        );
      case 'snooze':
        throw wrapped(new Snooze(step.ms, { pauseLimit: step.pause_limit }), step.wrap);
      case 'exit':
        return Promise.reject();
      default:
        throw new Error(step.message);
    }
  }
  return undefined;
};

const batchHandler: BatchHandler<typeof batched> = async (jobs) => {
  const inputs = jobs.map(({ input }) => input);
  print({ is: 'batch', inputs });
  const refusal = new NonRetryableError('refused', { code: 'REFUSED' });
  if (inputs.includes('throw')) throw refusal;
  for (const job of jobs) if (job.input === 'hold') await handler(job, job.ctx);
  const results = jobs.reverse().map(({ input }) => (input === 'error' ? refusal : input.toUpperCase()));
  if (inputs.includes('short')) results.pop();
  if (inputs.includes('long')) results.push('');
  return inputs.includes('none') ? (undefined as never) : results;
};

function wrapped(cause: Error, wrap?: Wrap): Error {
  if (wrap === undefined) return cause;
  return wrap === 'cause' ? new Error('wrapper', { cause }) : new AggregateError([cause]);
}

async function take(step: Steps, planned: Planned): Promise<unknown> {
  const { kind, name } = planned;
  if (kind === 'sleep') return step.sleep(name, planned.ms);
  if (kind === 'wait') return (await step.wait(name, { timeoutMs: planned.ms })).value;
  if (kind === 'map') {
    const drift = planned.drift ? drifts++ : 0;
    return step.map(
      name,
      defineJob<number, number>('child'),
      planned.inputs.map((input) => input + drift),
    );
  }
  return step.run(name, ({ id }) => {
    print({ is: 'ran', name });
    if (kind === 'fail') throw new NonRetryableError('refused', { code: 'REFUSED' });
    return id;
  });
}

function offer(name: string): void {
  const definition = withOptions(name);
  if (definition) worker.handle(definition, async (job, ctx) => void (await handler(job, ctx)));
  else if (name === 'durable')
    worker.durable(defineJob<Planned[], unknown[]>(name), async ({ input }, step) => {
      const values: unknown[] = [];
      for (const planned of input)
        values.push((await take(step, planned).catch(({ code }: StepError) => code)) ?? null);
      return values;
    });
  else if (name === alert.name) worker.handle(alert, ({ input }) => input);
  else if (name !== greet.name) worker.handle(name, handler);
  else
    worker.handle(greet, ({ input: { name, numbers } }) => ({
      text: `Hello ${name}`,
      sum:
        name === 'unencodable'
          ? Number.NaN
          : numbers.reduce((sum: bigint, number) => sum + BigInt(number), 0n),
      language: 'typescript',
    }));
}

const seal: SubmitMiddleware = (job, next) => {
  Object.assign(job, { payload: Buffer.from('sealed') });
  return next();
};

async function answer(request: Request): Promise<object> {
  if (request.do === 'stuck') return { output: worker.stuck };
  client ??= new Client({ ...named, timeoutMs });
  if (request.do === 'batch')
    return client.submitMany(Array(request.count).fill({ function: request.function })).then(() => ({}));
  if (request.do === 'lossy') return client.submit(request.function, { tags: new Set(['a']) });
  if (request.do === 'list') {
    let output = 0;
    for await (const _ of client.list({ function: request.function, key: request.key })) output++;
    return { output };
  }
  if (request.do === 'outbox') {
    const { Pool } = (await import('pg')).default;
    const pool = new Pool({ connectionString: request.url }).on('error', () => {});
    return client.submitInTransaction(pool as never, 'f').then(() => ({}));
  }
  const signal = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs);
  if (request.do === 'call') return { output: await client.run(greet, request.input, { signal }).result };
  if (request.do === 'signal')
    return { id: (await client.signal(request.id, request.name, request.text)).jobId };
  // Middleware changes the path of all submissions, so the other scenarios run without it.
  if (request.function === 'sealed') client.use(seal);
  const definition = withOptions(request.function);
  if (definition && request.do === 'run') return client.run(definition, 'input').result.then(() => ({}));
  if (definition) return { id: (await client.submit(definition, 'input')).jobId };
  const payload = bytes(request.payload);
  if (request.do === 'run')
    return { result: base64(await (await client.run(request.function, payload).result).bytes()) };
  const debounce = request.debounce === undefined ? undefined : { key: request.debounce, ms: 1_000 };
  const retry = request.at_most_once && { atMostOnce: true };
  return {
    id: (
      await client.submit(request.function, payload, {
        key: request.key,
        cost: request.cost,
        debounce,
        retry,
        ...(request.misspelt && { delai: 1 }),
      })
    ).jobId,
  };
}

async function execute(command: Command): Promise<void> {
  switch (command.do) {
    case 'work':
      worker = new Worker({ ...named, concurrency: command.concurrency });
      if (command.functions.some((name) => name === 'guarded' || name === 'durable'))
        worker.use((_job, _ctx, next) => next().catch(() => {}));
      stopMs = command.stop_ms;
      for (const name of command.functions) if (name !== batched.name) offer(name);
      if (command.batch !== undefined) {
        const { size, wait_ms: waitMs, timeout_ms: runTimeoutMs } = command.batch;
        worker.batch(batched, batchHandler, { size, waitMs, runTimeoutMs });
      }
      return worker.start();
    case 'offer':
      return offer(command.function);
    case 'stop':
      await worker.stop({ timeoutMs: stopMs });
      return print({ is: 'stopped' });
    case 'step':
      return void steps.emit(String(command.token), command);
    default:
      return print({ is: 'done', ref: command.ref, ...(await answer(command)) });
  }
}

print({ is: 'ready' });
for await (const line of createInterface(process.stdin)) {
  const command = JSON.parse(line) as Command;
  execute(command).catch((error: GearmeshError) => {
    const reason = error instanceof JobEndedError ? error.errorCode : error.reason;
    print({
      is: 'error',
      ref: 'ref' in command ? command.ref : 0,
      reason,
      message: error.message,
      unknown: error.outcome === 'UNKNOWN',
      id: error.metadata?.jobId,
    });
  });
}
process.exit(0);
