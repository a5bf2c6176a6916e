/** The calls of a handler whose worker is disconnected beyond its grace period, or was asked to stop. */
import { expect, onTestFinished, test } from 'vitest';
import { OutcomeKind, type RecordStepsRequest } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { type Handler, Worker } from '../../../../src/sdk/worker/index.js';
import { Gate } from '../../../support/gate.js';
import { noLeader, ScriptedNode } from '../client/scripted-node.js';
import { assignment, WorkSession, welcome } from './work-session.js';

const MORE = {
  sessionGrace: { seconds: 0, nanos: 1e6 },
  limits: { ...welcome().welcome!.limits!, journalBytesMax: 1 << 20 },
};
const BLOB = { id: 'a'.repeat(32), size: 1 << 20, sha256: Buffer.alloc(32) };

/** Starts a job at a node that rejects the calls of its handler until `heal`. */
async function start(register: (worker: Worker) => void, job = assignment(1)) {
  const node = await ScriptedNode.start();
  const worker = new Worker({ endpoints: [node.address], payloadBytesMax: 1_000, printFailures: false });
  onTestFinished(async () => {
    node.kill();
    await worker.stop({ timeoutMs: 0 });
  });
  const called = new Gate();
  const stored: string[] = [];
  let isHealthy = false;
  for (const method of ['saveCheckpoint', 'listInputs', 'recordSteps'])
    node.unary.set(method, ({ steps = [] }: Partial<RecordStepsRequest>) => {
      called.open();
      if (!isHealthy) throw noLeader();
      stored.push(method);
      return { results: steps.map(() => ({})) };
    });
  void node.downloads.next().then(() => called.open());
  register(worker.on('error', () => {}));
  const started = worker.start();
  const session = await WorkSession.welcome(node, MORE);
  await started;
  session.send({ assignments: [job] });
  await called.passed;
  const heal = (): void => {
    isHealthy = true;
  };
  /** Resumes the session of a cluster that was only paused. Returns the outcome, and the calls that were stored before it. */
  const resume = async () => {
    heal();
    const stream = await node.works.next();
    stream.send(welcome(MORE));
    for (;;) {
      const [outcome] = (await stream.frames.next()).outcomes;
      if (outcome !== undefined) return { kind: outcome.kind, stored: [...stored] };
    }
  };
  return { worker, session, heal, resume };
}

const CALLS: Record<string, Handler> = {
  checkpoint: (_job, ctx) => ctx.checkpoint(1),
  inputs: (_job, ctx) => ctx.inputs().values(),
  download: (job) => job.stream().next(),
};

test.for(Object.keys(CALLS))(
  '%s rejects, and a handler that then returns has not succeeded',
  async (name) => {
    const thrown = new Gate<unknown>();
    const { session, resume } = await start(
      (worker) =>
        worker.handle('f', async (job, ctx) => {
          await Promise.resolve(CALLS[name]!(job, ctx)).catch(thrown.open);
        }),
      assignment(1, { payloadBlob: BLOB }),
    );
    session.end();
    expect(await thrown.passed).toMatchObject({ reason: 'LEASE_LOST' });
    expect((await resume()).kind).toBe(OutcomeKind.RELEASE);
  },
);

test('a paused cluster gets the checkpoint before the job returns to its queue', async () => {
  const ended = new Gate();
  const { session, resume } = await start((worker) =>
    worker.handle('f', (_job, ctx) => ctx.checkpoint(1).finally(ended.open)),
  );
  session.end();
  await ended.passed;
  expect(await resume()).toEqual({ kind: OutcomeKind.RELEASE, stored: ['saveCheckpoint'] });
});

test('a step ends the attempt, and a paused cluster still gets its record', async () => {
  const ended = new Gate();
  const { session, resume } = await start((worker) =>
    worker.durable('f', (_job, step) => step.run('charge', () => 1).finally(ended.open), { unwind: true }),
  );
  session.end();
  await ended.passed;
  expect(await resume()).toEqual({ kind: OutcomeKind.RELEASE, stored: ['recordSteps'] });
});

test('a handler that has not awaited its checkpoint notices nothing, and succeeds', async () => {
  const cutOff = new Gate();
  const { session, resume } = await start((worker) =>
    worker.handle('f', async (_job, ctx) => {
      void ctx.checkpoint(1);
      // The public signal would count as a notice.
      (ctx as unknown as { innerSignal(): AbortSignal }).innerSignal().onabort = () => cutOff.open();
      await cutOff.passed;
    }),
  );
  session.end();
  await cutOff.passed;
  expect((await resume()).kind).toBe(OutcomeKind.COMPLETE);
});

test('a checkpoint outlasts the abort by a stopping worker', async () => {
  const [aborted, saved] = [new Gate(), new Gate<string>()];
  const { worker, heal } = await start((worker) =>
    worker.handle('f', async (_job, ctx) => {
      ctx.signal.onabort = () => aborted.open();
      const [before] = await Promise.allSettled([ctx.checkpoint(1)]);
      const [after] = await Promise.allSettled([ctx.checkpoint(2)]);
      saved.open(`${before.status} ${after.status}`);
    }),
  );
  void worker.stop({ timeoutMs: 1 });
  await aborted.passed;
  heal();
  expect(await saved.passed).toBe('fulfilled fulfilled');
});
