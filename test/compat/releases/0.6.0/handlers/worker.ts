/** A durable handler that begins with the SDK of release 0.6.0 and ends with a later one. The variable SDK names the one that runs. */
import { defineJob } from 'gearmesh/client';
import { NonRetryableError, type StepError, Worker } from 'gearmesh/worker';
import { z } from 'zod';

const { SDK } = process.env;
const DAY = 86_400_000;
const input = z.object({ name: z.string(), vat: z.number().default(19) });
const price = defineJob('price', { input, result: z.string() });
const pack = defineJob('pack', { input, result: z.string() });
const ITEMS = [{ name: 'pen' }, { name: 'book', vat: 7 }, { name: 'größe', vat: 19 }];

/** The later SDK gets the inputs in reverse, so it must find each child by its input. */
const turned = <T>(list: T[]): T[] => (SDK === 'present' ? [...list].reverse() : list);

const worker = new Worker();
for (const child of [price, pack]) worker.handle(child, (job) => `${job.input.name} ${job.input.vat} ${SDK}`);
worker.durable(defineJob<string, string[]>('order'), async (job, step) => {
  const { text } = await step.run('charge', () => ({ text: `charged ${SDK}` }));
  const code = await step
    .run('reserve', () => {
      if (SDK === 'released') throw new NonRetryableError('sold out', { code: 'SOLD_OUT' });
      return 'repeated';
    })
    .catch((error: StepError) => error.code);
  const first = await step.call('first', price, ITEMS[0]!);
  const prices = turned(await step.map('prices', price, turned(ITEMS)));
  const approval = await step.wait<string>('approval', { timeoutMs: 30 * DAY });
  if (job.input === 'rest') await step.sleep('rest', DAY);
  const parcels = turned(await step.map('parcels', pack, turned(ITEMS)));
  return [text, code, first, ...prices, approval.value ?? 'timed out', ...parcels];
});
const chat = defineJob<string[], string[]>('chat');
worker.durable(chat, async ({ input: history }, step) => {
  const next = async (name: string): Promise<string> =>
    (await step.receive<string>(name, 'said', { timeoutMs: 30 * DAY })).value!;
  step.onCancel(() => step.run('farewell', () => SDK));
  if (history.length === 0) return step.restart([await next('first')]);
  const isEarly = step.patched('early');
  const large = await step.run('large', () => SDK!.repeat(50_000));
  const isLate = SDK === 'present' && step.patched('late');
  await step.wait('go', { timeoutMs: 30 * DAY });
  const texts = [large, await next('second'), await next('third')];
  return [...history, ...texts.map((text) => `${text.slice(0, 8)} ${text.length}`), `${isEarly} ${isLate}`];
});
worker.durable(defineJob<string, string[]>('desk'), async ({ input }, step) => {
  const question = async (): Promise<string> =>
    (await step.receive<string>('question', 'asked', { timeoutMs: 30 * DAY })).value!;
  if (input === 'next') return [await question()];
  const first = await step.race('first', {
    search: () => step.call('search', defineJob<string, string>('search'), input),
    question,
  });
  const second = await step.race('second', {
    patience: () => step.sleep('patience', 30 * DAY),
    stop: () => step.wait('stop', { timeoutMs: 30 * DAY }),
  });
  return [first.winner, first.value, second.winner];
});
await worker.run();
