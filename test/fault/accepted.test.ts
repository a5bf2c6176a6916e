/**
 * Goal: with crashes of worker and node, every accepted message and signal is read once or reported, and a watcher gets each answer.
 * The jobs restart, time out and end at random, so many calls meet a job that is ending.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { type DurableHandler, Worker } from '../../src/sdk/worker/index.js';
import { SeededRandom } from '../simulator/random.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';
import { seeds } from '../support/tier.js';

const USERS = ['ada', 'bob', 'eve'];
const TURNS = 15;
/** Each plain message and each signal of a user has a name of its own, by which the log reports it. */
const namesOf = (prefix: string) => Array.from({ length: TURNS }, (_, turn) => `${prefix}${turn}`);
const desk = defineJob<string, void>('desk', {
  retry: { maxAttempts: 100, initialBackoffMs: 1, maxBackoffMs: 5 },
});

type Watcher = ReturnType<typeof watch>;

function watch(client: Client, jobId: string) {
  const events = client.watch(jobId)[Symbol.asyncIterator]();
  const accepted = events.next();
  const received = accepted.then(async () => {
    let text = '';
    for await (const event of { [Symbol.asyncIterator]: () => events })
      if (event.type === 'data') text += Buffer.from(event.chunk);
    return text;
  });
  received.catch(() => {});
  return { accepted, received, expected: [] as string[] };
}

it.each(seeds(1, 10))('seed %i loses nothing that was accepted', async (seed) => {
  const random = new SeededRandom(seed);
  const cluster = await RealCluster.start({ nodes: 1, flags: ['--workers-session-grace-ms', '1000'] });
  onTestFinished(() => cluster.remove());
  const client = cluster.client({ timeoutMs: WAIT_MS });
  onTestFinished(() => client.close());

  /** By the id of the step: what it has read, in the order of the steps. */
  const read = new Map<string, string>();
  /** Data that has not left a crashed process is not promised, so each crash begins a new map. */
  let watchers = new Map<string, Watcher>();
  const handler =
    (own: typeof watchers): DurableHandler<typeof desk> =>
    async ({ id: jobId, input: user }, step, ctx) => {
      const note = await step.wait('note', { signals: namesOf('s'), timeoutMs: 0 });
      if (!note.timedOut) await step.run('noted', ({ id }) => void read.set(id, `${user} ${note.signal}`));
      const message = await step.receive<string>('next', ['chat', ...namesOf('p')], { timeoutMs: 50 });
      const goesOn = await step.run('answer', async ({ id }) => {
        if (random.chance(250)) throw new Error('overloaded');
        if (!message.timedOut) read.set(id, `${user} ${message.value}`);
        if (!own.has(jobId)) own.set(jobId, watch(client, jobId));
        const [watcher, answer] = [own.get(jobId)!, `${id} ${random.below(1e9)}`];
        await watcher.accepted;
        for (const part of [0, 1, 2]) await ctx.data(`${answer} ${part};`);
        watcher.expected.push(`${answer} 0;${answer} 1;${answer} 2;`);
        await sleep(random.below(20));
        return !message.timedOut && random.chance(750);
      });
      if (goesOn) await step.restart(user);
    };
  const work = async () => {
    const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 3, printFailures: false });
    onTestFinished(() => worker.stop({ timeoutMs: 0 }));
    await worker
      .on('error', () => {})
      .durable(desk, handler(watchers))
      .start();
    return worker;
  };

  /** The plain messages and the signals that were accepted, with their jobs. */
  const accepted: { jobId: string; kind: string; name: string; user: string; turn: number }[] = [];
  const talk = async (user: string, turn: number) => {
    const job = { function: desk, uniqueKey: user };
    await client.sendOrStart({ ...job, payload: user }, 'chat', `m${turn}`);
    await sleep(random.below(60));
    const [kind, name] = random.chance(500) ? ['signal', `s${turn}`] : ['message', `p${turn}`];
    await (kind === 'signal' ? client.signal(job, name) : client.send(job, name, name)).then(
      (result) => accepted.push({ jobId: result.jobId, kind, name, user, turn }),
      (error) => expect(error.reason).toBe('NOT_FOUND'),
    );
    await sleep(random.below(60));
  };
  let worker = await work();
  const crash = async (ofNode: boolean) => {
    const node = cluster.nodes[0]!;
    if (ofNode) await node.end('SIGKILL').then(() => node.start());
    await worker.stop({ timeoutMs: 0 });
    await cluster.ready();
    watchers = new Map();
    worker = await work();
  };
  const crashTurns = [1 + random.below(3), 4 + random.below(3)];
  for (let turn = 0; turn < TURNS; turn++) {
    const crashed =
      crashTurns.includes(turn) && sleep(random.below(60)).then(() => crash(turn === crashTurns[1]));
    await Promise.all([crashed, ...USERS.map((user) => talk(user, turn))]);
  }
  const live = () => client.list({ states: ['queued', 'scheduled', 'running'] }).next();
  await expect.poll(async () => (await live()).done, { timeout: WAIT_MS }).toBe(true);

  const texts = [...read.values()];
  for (const user of USERS)
    expect(texts.filter((text) => text.startsWith(`${user} m`))).toEqual(namesOf(`${user} m`));
  for (const { jobId, kind, name, user, turn } of accepted) {
    const { log, error } = await client.get(jobId, { view: 'full' });
    expect(error).toBeUndefined();
    const reads = texts.filter((text) => text === `${user} ${name}`).length;
    const fates = reads + Number(log.includes(`warning: ${kind} "${name}"`));
    // If the node has lost its answer, the repetition of the call can reach the next job.
    expect(turn === crashTurns[1] ? Math.min(fates, 1) : fates, `${user} ${name}`).toBe(1);
  }
  for (const { received, expected } of watchers.values())
    for (const answer of expected) expect(await received).toContain(answer);
  expect([accepted.length, watchers.size]).not.toContain(0);
});
