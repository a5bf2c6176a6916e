import { RawGearman } from '../../support/gearman.js';
import { each, LANES, range, type Scene, type Scenes, Tally, TEXT, UNIT_BYTES } from './scenes.js';

/** Returns the result of a job. */
type Handler = (worker: RawGearman, handle: string, payload: Buffer) => string | Buffer;

async function open(): Promise<RawGearman> {
  const connection = await RawGearman.open(process.env.GEARMAN_ADDRESS!);
  // A worker sleeps through the scenes that run no jobs.
  connection.waitMs = 3_600_000;
  return connection;
}

/** Splits a packet at its first NUL byte. */
function split(body: Buffer): [string, Buffer] {
  const end = body.indexOf(0);
  return [body.toString('latin1', 0, end), body.subarray(end + 1)];
}

async function work(worker: RawGearman, handlers: Readonly<Record<string, Handler>>): Promise<never> {
  for (const name of Object.keys(handlers)) worker.send('CAN_DO', `gearman-${name}`);
  for (;;) {
    const [handle, rest] = split((await worker.grab()).body);
    const [fn, payload] = split(rest);
    worker.send('WORK_COMPLETE', handle, handlers[fn.slice('gearman-'.length)]!(worker, handle, payload));
  }
}

/** Runs a foreground job. Resolves with its data, followed by its result. */
async function run(client: RawGearman, fn: string, payload: string | Buffer): Promise<Buffer> {
  await client.submit('SUBMIT_JOB', fn, '', payload);
  for (const parts: Buffer[] = []; ; ) {
    const { name, body } = await client.next();
    if (name !== 'WORK_DATA' && name !== 'WORK_COMPLETE') throw new Error(`received ${name}: ${body}`);
    parts.push(split(body)[1]);
    if (name === 'WORK_COMPLETE') return Buffer.concat(parts);
  }
}

export async function gearmanScenes(): Promise<Scenes> {
  const tally = new Tally();
  const tick = (): string => {
    tally.tick();
    return '';
  };
  const handlers: Record<string, Handler> = {
    plain: tick,
    unique: tick,
    progress(worker, handle) {
      for (let i = 0; i < 10; i++) worker.send('WORK_STATUS', handle, `${i}`, '10');
      return tick();
    },
    run: () => '1',
    serial: () => '1',
    data(worker, handle, payload) {
      for (let left = Number(payload); left > 0; left--) worker.send('WORK_DATA', handle, 'token ');
      return '';
    },
    payload: (_, __, payload) => `${payload.length / UNIT_BYTES}`,
    result: (_, __, payload) => Buffer.alloc(Number(payload) * UNIT_BYTES),
  };
  for (const worker of await Promise.all(range(LANES, open))) void work(worker, handlers);
  const clients = await Promise.all(range(LANES, open));
  const first = clients[0]!;
  const submit = (fn: string, lane: number, unique = ''): Promise<string> =>
    clients[lane]!.submit('SUBMIT_JOB_BG', fn, unique, TEXT);
  const cancel = async (lane: number, handle: string): Promise<boolean> =>
    (await clients[lane]!.text(`cancel job ${handle}`)).startsWith('OK');
  const cycles =
    (unique = (): string => ''): Scene =>
    (fn, n) =>
      tally.after(n, () => each(n, (_, lane) => submit(fn, lane, unique())));
  const runs =
    (lanes: number): Scene =>
    (fn, n) =>
      each(n, async (_, lane) => Number(await run(clients[lane]!, fn, TEXT)), lanes);
  return {
    plain: cycles(),
    unique: cycles(() => `u${Math.random()}`),
    progress: cycles(),
    run: runs(LANES),
    serial: runs(1),
    submit: (fn, n) => each(n, () => submit(fn, 0), 1),
    batch(fn, n) {
      first.sendTogether(...range(n, () => ['SUBMIT_JOB_BG', fn, '', TEXT] as const));
      return each(n, () => first.expect('JOB_CREATED'), 1);
    },
    cancel: (fn, n) => each(n, async (_, lane) => cancel(lane, await submit(fn, lane))),
    list: async () => (await first.text('show jobs', 'list')).match(/^H:/gm)?.length ?? 0,
    async get(fn, n) {
      const handle = await submit(fn, 0);
      const status = (lane: number): Promise<string> =>
        clients[lane]!.send('GET_STATUS', handle).expect('STATUS_RES');
      return each(n, async (_, lane) => (await status(lane)).split('\0')[1] === '1');
    },
    async schedules(fn, n) {
      const handles: string[] = [];
      await each(n, async (i, lane) =>
        handles.push(
          await clients[lane]!.submit('SUBMIT_JOB_SCHED', fn, '', `${i % 60}`, '3', '1', '1', '', TEXT),
        ),
      );
      return each(n, (i, lane) => cancel(lane, handles[i]!));
    },
    data: async (fn, n) => (await run(first, fn, `${n}`)).length / 6,
    payload: async (fn, n) => Number(await run(first, fn, Buffer.alloc(n * UNIT_BYTES))),
    result: async (fn, n) => (await run(first, fn, `${n}`)).length / UNIT_BYTES,
  };
}
