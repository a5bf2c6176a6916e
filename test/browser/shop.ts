import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, JobInput } from '../../src/sdk/client/index.js';
import { type Handler, NonRetryableError, Worker } from '../../src/sdk/worker/index.js';
import type { RealCluster } from '../support/real-cluster.js';

const RETRY = { maxAttempts: 3, initialBackoffMs: 400 };

/** The frames are invented, so that the images of the manual show no paths of a checkout. */
function smtpError(): Error {
  const cause = Object.assign(new Error('connect ECONNREFUSED 192.0.2.25:587'), {
    stack: '    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:1611:16)',
  });
  return Object.assign(new Error('connection to smtp.example.com:587 refused', { cause }), {
    code: 'SMTP_DOWN',
    stack:
      '    at SmtpClient.connect (/srv/shop/smtp.js:48:11)\n    at async sendMail (/srv/shop/jobs/mail.js:21:3)',
  });
}

/** The jobs, workers and schedules of an online shop, as content for the pages. */
export class Shop {
  readonly client: Client;
  readonly #cluster: RealCluster;
  readonly #workers: Worker[] = [];
  #order = 48_200;
  #isMailDown = false;

  constructor(cluster: RealCluster) {
    this.#cluster = cluster;
    // A page at the first node then sees each change of the client at once.
    this.client = cluster.client({ first: cluster.nodes[0]!.name });
  }

  /** Starts a worker, which `close` stops. */
  async work(name: string, concurrency: number, handlers: Record<string, Handler>): Promise<void> {
    const worker = new Worker({
      ...this.#cluster.credentials,
      endpoints: this.#cluster.endpoints,
      name,
      concurrency,
    });
    for (const [fn, handler] of Object.entries(handlers)) worker.handle(fn, handler);
    // Without a listener, the worker would print its failures.
    worker.on('job', () => {});
    this.#workers.push(worker);
    await worker.start();
  }

  async open(): Promise<void> {
    const { client } = this;
    const lasting =
      (ms: number): Handler =>
      (_job, { signal }) =>
        sleep(ms * (0.5 + Math.random()), { ok: true }, { signal });
    const mail: Handler = async (job, context) => {
      const { template, order } = job.json<{ template?: string; order?: number }>();
      if (template === undefined)
        throw new NonRetryableError(`order ${order} has no template`, { code: 'NO_TEMPLATE' });
      context.log(`sending the mail for order ${order}`);
      await lasting(200)(job, context);
      if (this.#isMailDown) throw smtpError();
    };
    for (const name of ['web-1', 'web-2']) await this.work(name, 16, { mail, invoice: lasting(150) });
    await this.work('media-1', 12, { resize: lasting(250) });
    await this.work('batch-1', 12, {
      report: lasting(50),
      cleanup: lasting(50),
      'catalog-sync': (job, context) => {
        context.progress(340, 1_200, 'Products');
        return lasting(20_000)(job, context);
      },
    });
    await client.queues.limit('catalog-sync', { all: { running: 10 }, perKey: { running: 2 } });
    for (const [key, length] of Object.entries({ 'store-eu': 420, 'store-us': 185, 'store-jp': 96 })) {
      await client.submitMany(
        Array.from({ length }, (_, page) => ({ function: 'catalog-sync', key, payload: { page } })),
      );
    }
    const nightly = await client.schedules.create(
      { cron: '30 2 * * MON-FRI', timeZone: 'Europe/Berlin' },
      'report',
    );
    await client.schedules.trigger(nightly.scheduleId);
    await client.schedules.create({ everyMs: 90_000 }, 'cleanup');
    await client.schedules.create({ cron: '0 9 LW * *', timeZone: 'America/New_York' }, 'invoice');
    await client.schedules.create(
      { cron: '0 8 * * SAT', timeZone: 'Asia/Tokyo' },
      'mail',
      {},
      { paused: true },
    );
  }

  /** Submits the jobs of some orders. Returns their ids; the first one is that of a mail. */
  async sell(orders: number): Promise<string[]> {
    const jobs = Array.from({ length: orders }, () => ++this.#order).flatMap((order): JobInput[] => [
      {
        function: 'mail',
        payload: { template: 'order-confirmed', order },
        uniqueKey: `order-${order}`,
        metadata: { source: 'checkout' },
        retry: RETRY,
      },
      { function: 'invoice', payload: { order } },
      ...[160, 640, 1_280].map((width) => ({ function: 'resize', payload: { width } })),
    ]);
    return (await this.client.submitMany(jobs)).map(({ jobId }) => jobId);
  }

  /** From now on `mail` fails, and `import` has jobs but no worker. */
  async breakDown(): Promise<void> {
    this.#isMailDown = true;
    await this.client.submitMany(
      Array.from({ length: 1_284 }, (_, row) => ({ function: 'import', payload: { row } })),
    );
  }

  /** Starts the workflow of a night. Its step `crunch` fails for the region `us` while `isBroken` returns true. */
  async runNightly(isBroken: () => boolean): Promise<void> {
    await this.work('etl-1', 4, {
      etl: () => {},
      crunch: (job) => {
        if (job.text() === 'us' && isBroken())
          throw new NonRetryableError('no exchange rate for USD', { code: 'NO_RATE' });
      },
    });
    const flow = this.client.workflow('Nightly report', { id: 'nightly-2026-05-01' });
    const load = flow.job('load', 'etl');
    const rates = flow.job('rates', 'etl');
    const crunch = flow.map('crunch', 'crunch', ['eu', 'us', 'jp', 'br'], { after: [load, rates] });
    const audit = flow.job('audit', 'etl', '', { after: load });
    const merge = flow.job('merge', 'etl', '', { after: crunch });
    const publish = flow.job('publish', 'etl', '', { after: [merge, audit] });
    flow.job('alert', 'etl', '', { after: { step: load, on: 'failed' } });
    flow.job('clean up', 'etl', '', { after: { step: publish, on: 'ended' } });
    await flow.start();
    await this.client.groups.wait(flow.id);
  }

  async close(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.stop({ timeoutMs: 0 })));
    await this.client.close();
  }
}
