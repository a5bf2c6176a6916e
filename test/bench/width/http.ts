import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { each, METADATA, range, type Scene, type Scenes, scheduleList, TEXT, UNIT_BYTES } from './scenes.js';

/** Largest number of jobs in a list. */
const PAGE = 1_000;
const agent = new Agent({ keepAlive: true });

type Body = string | Buffer;
/** Makes a call for the leased job. */
type ForJob = (verb: string, options?: string, body?: Body) => Promise<unknown>;
/** Resolves with the result of the job, or with null if it has reported another outcome. */
type Handler = (forJob: ForJob, payload: Buffer, attempt: number) => Promise<Body | null>;

function call(
  method: string,
  path: string,
  body?: Body,
): Promise<{ headers: IncomingHttpHeaders; body: Buffer }> {
  return new Promise((resolve, reject) => {
    const sent = request(`http://${process.env.HTTP_ADDRESS}/v1/${path}`, { method, agent }, (response) => {
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part)).on('error', reject);
      response.on('end', () => {
        if (response.statusCode! < 300) resolve({ headers: response.headers, body: Buffer.concat(parts) });
        else reject(new Error(`${path}: ${response.statusCode} ${Buffer.concat(parts)}`));
      });
    });
    sent.on('error', reject).end(body);
  });
}

async function json<T>(method: string, path: string, body?: Body): Promise<T> {
  return JSON.parse((await call(method, path, body)).body.toString());
}

async function submit(fn: string, options = ''): Promise<string> {
  return (await json<{ id: string }>('POST', `submit/${fn}?${options}`, TEXT)).id;
}

async function submitMany(fn: string, count: number, options = {}): Promise<number> {
  let accepted = 0;
  for (let left = count; left > 0; left -= PAGE) {
    const list = JSON.stringify(range(Math.min(left, PAGE), () => ({ payload: TEXT, ...options })));
    accepted += (await json<{ jobs: unknown[] }>('POST', `bulk/submit/${fn}`, list)).jobs.length;
  }
  return accepted;
}

/** Leases jobs until one has succeeded. */
async function work(fn: string, handler: Handler = async () => '1'): Promise<true> {
  for (;;) {
    const { headers, body } = await call('POST', `lease?function=${fn}&wait=60s&steps=true`);
    const forJob: ForJob = (verb, options = '', content = '') =>
      call(
        'POST',
        `jobs/${headers['gearmesh-job']}/${verb}?lease=${headers['gearmesh-lease']}${options}`,
        content,
      );
    const result = await handler(forJob, body, Number(headers['gearmesh-attempt']));
    if (result !== null) return forJob('done', '', result).then(() => true);
  }
}

async function run(fn: string, payload: Body, handler?: Handler): Promise<Buffer> {
  return (await Promise.all([call('POST', `run/${fn}?wait=5m`, payload), work(fn, handler)]))[0].body;
}

function cycles(options: (index: number) => string, handler?: Handler): Scene {
  return (fn, n) => each(n, (i) => submit(fn, options(i)).then(() => work(fn, handler)));
}

/** Returns a handler that makes `count` calls, one after the other. Its result is their number. */
function calling(count: number, one: (forJob: ForJob, index: number) => Promise<unknown>): Handler {
  return async (forJob) => `${await each(count, (i) => one(forJob, i), 1)}`;
}

export async function httpScenes(): Promise<Scenes> {
  const none = (): string => '';
  const steps = (count: number): Handler =>
    calling(count, (forJob, i) => forJob('steps', `&name=s${i}&kind=run`, '1'));
  const metadata = Object.entries(METADATA).map(([name, value]) => `meta.${name}=${value}`);
  return {
    plain: cycles(none),
    key: cycles((i) => `key=k${i}`),
    unique: cycles((i) => `unique=u${i}`),
    delay: cycles(() => 'delay=1ms'),
    metadata: cycles(() => metadata.join('&')),
    retry: cycles(none, async (forJob, _, attempt) =>
      attempt > 1 ? '1' : forJob('fail', '&after=1ms', 'no route').then(() => null),
    ),
    log: cycles(
      none,
      calling(1, (forJob) => forJob('log', '', range(10, (i) => `line ${i}\n`).join(''))),
    ),
    progress: cycles(
      none,
      calling(10, (forJob, i) => forJob('progress', `&done=${i}&of=10`)),
    ),
    checkpoint: cycles(
      none,
      calling(1, (forJob) => forJob('checkpoint', '', '1')),
    ),
    steps: cycles(none, steps(5)),
    run: (fn, n) => each(n, async () => Number(await run(fn, TEXT))),
    serial: (fn, n) => each(n, async () => Number(await run(fn, TEXT)), 1),
    async group(fn, n) {
      const { id } = await json<{ id: string }>('POST', 'groups');
      await submitMany(fn, n, { group: id });
      await call('POST', `groups/${id}/close`);
      await each(n, () => work(fn));
      return (await json<{ counts: { succeeded: number } }>('GET', `groups/${id}?wait=60s`)).counts.succeeded;
    },
    submit: (fn, n) => each(n, () => submit(fn), 1),
    batch: submitMany,
    cancel: (fn, n) => each(n, async () => call('POST', `jobs/${await submit(fn)}/cancel`)),
    'cancel-all': async (fn) =>
      (await json<{ changed: number }>('POST', `bulk/cancel?function=${fn}`)).changed,
    async list(fn) {
      let count = 0;
      for (let page = ''; ; ) {
        const path = `jobs?function=${fn}&state=queued&limit=${PAGE}${page}`;
        const { jobs, next } = await json<{ jobs: unknown[]; next: string | null }>('GET', path);
        count += jobs.length;
        if (next === null) return count;
        page = `&page=${encodeURIComponent(next)}`;
      }
    },
    async get(fn, n) {
      const id = await submit(fn);
      return each(n, async () => (await json<{ state: string }>('GET', `jobs/${id}`)).state === 'queued');
    },
    async schedules(fn, n) {
      const apply = (count: number): Promise<{ removed: unknown[] }> =>
        json(
          'POST',
          'schedules/apply?allow-empty=true',
          JSON.stringify({ set: fn, schedules: scheduleList(fn, count) }),
        );
      await apply(n);
      return (await apply(0)).removed.length;
    },
    journal: async (fn, n) => Number(await run(fn, TEXT, steps(n))),
    payload: async (fn, n) =>
      Number(
        await run(fn, Buffer.alloc(n * UNIT_BYTES), async (_, payload) => `${payload.length / UNIT_BYTES}`),
      ),
    result: async (fn, n) =>
      (await run(fn, TEXT, async () => Buffer.alloc(n * UNIT_BYTES))).length / UNIT_BYTES,
  };
}
