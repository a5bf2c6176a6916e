/**
 * A chat with a model, as a durable handler. It holds no worker between two messages, streams each answer, and shares a budget of
 * tokens with all other chats. After a crash, it pays for no recorded answer again. The message `stop` ends an answer.
 *
 *     node dist/examples/assistant.js
 *     id=$(gearmesh submit assistant '[]')
 *     gearmesh jobs watch $id &
 *     gearmesh jobs send $id chat '"Which pump fits?"'
 *     gearmesh jobs send $id stop
 *     gearmesh jobs cancel $id
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, defineJob } from 'gearmesh/client';
import { Worker } from 'gearmesh/worker';

const WEEK = 7 * 86_400_000;
/** Each replay reads all steps, so a long chat starts afresh with the end of its history. */
const TURNS_MAX = 50;

/** The input is the history so far. */
const assistant = defineJob<string[], number>('assistant');

/** Stands for a model. Each answer has 30 KB. */
async function* model(history: readonly string[], signal: AbortSignal): AsyncGenerator<string> {
  for (let part = 0; part < 3; part++)
    yield await sleep(5, `${history.at(-1)} `.padEnd(10_000, 'bla '), { signal });
}

const client = new Client();
await client.limits.set('model', {
  functions: ['assistant'],
  cost: 1_000_000,
  defaultCost: 7_500,
  perMs: 3_600_000,
});
await client.close();

const worker = new Worker().durable(assistant, async ({ input: history }, step, ctx) => {
  const archive = () =>
    step.run('archive', () =>
      console.log(`archived ${history.length} texts with ${history.join('').length} characters`),
    );
  step.onCancel(archive);
  for (let turn = 0; turn < TURNS_MAX; turn++) {
    const question = await step.receive<string>(`question-${turn}`, ['chat', 'stop'], { timeoutMs: WEEK });
    if (question.timedOut) return archive().then(() => history.length);
    // This press of the button came after the answer.
    if (question.signal === 'stop') continue;
    history.push(question.value);
    const answer = () =>
      step.run(
        `answer-${turn}`,
        async ({ signal }) => {
          let text = '';
          for await (const tokens of model(history, signal)) {
            text += tokens;
            await ctx.data(tokens);
          }
          ctx.cost = (ctx.cost ?? 0) + text.length / 4;
          console.log(`answered ${question.value}`);
          return text;
        },
        { timeoutMs: 60_000 },
      );
    const stop = () => step.receive(`stop-${turn}`, 'stop', { timeoutMs: WEEK });
    const end = await step.race(`turn-${turn}`, { answer, stop });
    history.push(end.winner === 'answer' ? end.value : '(stopped)');
  }
  await archive();
  return step.restart(history.slice(-10));
});
await worker.on('error', (error) => console.error(error.message)).run();
