/**
 * A document pipeline without a database. A model summarises each page and writes a title, within one budget of tokens. Then an
 * editor approves the result, after a reminder if necessary. The worker can be restarted at any time.
 *
 *     node dist/examples/documents.js
 *     gearmesh submit document.publish '["Sales rose. Costs too.", "We hire. Soon."]' --unique report-7
 *     gearmesh jobs signal JOB approval true
 */
import { Client, defineJob } from 'gearmesh/client';
import { type JobContext, Worker } from 'gearmesh/worker';

const DAY = 86_400_000;
const REMINDER_MS = Number(process.env.REMINDER_MS ?? DAY);

/** Estimated tokens of a prompt and its reply. */
const cost = (text: string): number => text.length / 4 + 500;
const summarise = defineJob<string, string>('page.summarise', { cost });
const entitle = defineJob<string, string>('document.entitle', { cost });
const publish = defineJob<string[], string>('document.publish');

/** Stands in for the API of a model: returns the first sentence, and reports the tokens that it really took. */
function askModel({ input }: { input: string }, ctx: JobContext): string {
  ctx.cost = input.split(' ').length;
  return `${input.split('.')[0]}.`;
}

const client = new Client();
await client.limits.set('model', {
  functions: [summarise, entitle],
  running: 20,
  cost: 190_000,
  perMs: 60_000,
});
await client.close();

const worker = new Worker({ concurrency: 20 }).handle(summarise, askModel).handle(entitle, askModel);

worker.durable(publish, async ({ id, input: pages }, step) => {
  const summary = (await step.map('pages', summarise, pages)).join(' ');
  const title = await step.call('title', entitle, summary);

  await step.run('request', () =>
    console.log(`please approve "${title}": gearmesh jobs signal ${id} approval true`),
  );
  let approval = await step.wait<boolean>('approval', { timeoutMs: REMINDER_MS });
  if (approval.timedOut) {
    await step.run('reminder', () => console.log(`reminder: "${title}" still waits`));
    approval = await step.wait<boolean>('late approval', { signals: ['approval'], timeoutMs: 7 * DAY });
  }
  if (approval.value !== true) return 'not approved';

  await step.run('publish', () => console.log(`published: ${summary}`));
  return 'published';
});

await worker.start();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => worker.stop());
