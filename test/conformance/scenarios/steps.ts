/** Scenarios of durable steps. */
import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import { EntryKind, EntryState } from '../../../proto/gen/gearmesh/v1/common.js';
import { OutcomeKind } from '../../../proto/gen/gearmesh/v1/worker.js';
import { NonRetryableError } from '../../../src/sdk/worker/index.js';
import { ulidFromBytes } from '../../../src/shared/common/ulid.js';
import type { Planned } from '../protocol.js';
import type { Scenario, Scene } from '../scene.js';
import { ended } from './definitions.js';
import { atRealNode } from './intent.js';
import { Working } from './working.js';

const { RUN, SLEEP, WAIT, SIGNAL } = EntryKind;
const HOUR_MS = 3_600_000;
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/** Runs a job at the real node until it waits for a last step, `approval`. The first answer to a record is lost. */
async function untilApproval(scene: Scene, plan: Planned[]) {
  const nodes = await scene.scripted({ passesWork: true });
  let records = 0;
  nodes.onResponse = (call) => {
    if (call.method === 'recordSteps' && ++records === 1) call.fail();
  };
  const [adapter, client] = [await scene.adapter(nodes.environment), await scene.client()];
  adapter.work(1, { functions: ['durable'] });
  const { jobId } = await client.submit(
    'durable',
    [...plan, { kind: 'wait', name: 'approval', ms: HOUR_MS }],
    { retry: { maxAttempts: 1 } },
  );
  const journal = await scene.rule(() =>
    scene.until('the wait for the approval', async () => {
      const { state, journal, error } = await client.get(jobId);
      expect(error).toBeUndefined();
      return state === 'scheduled' && journal?.at(-1)?.name === 'approval' && journal;
    }),
  );
  const approve = async (): Promise<unknown> => {
    expect(await adapter.ask({ do: 'signal', id: jobId, name: 'approval', text: 'Zoë' })).toMatchObject({
      is: 'done',
    });
    return (await client.watch(jobId).result).json();
  };
  return { adapter, jobId, journal, approve };
}

export const STEPS: Record<string, Scenario> = {
  async steps(scene) {
    const { adapter, jobId, approve } = await untilApproval(scene, [
      { kind: 'run', name: 'charge' },
      { kind: 'fail', name: 'reserve' },
      { kind: 'sleep', name: 'pause', ms: 20 },
      { kind: 'wait', name: 'objection', ms: 20 },
    ]);
    await scene.rule(async () => {
      expect(await approve()).toEqual([`${jobId}/charge`, 'REFUSED', null, null, 'Zoë']);
      expect(adapter.all('ran').map(({ name }) => name)).toEqual(['charge', 'reserve']);
    });
  },

  async replay(scene) {
    const w = await Working.start(scene, { functions: ['durable'] });
    const entries = [
      { kind: RUN, name: 'removed' },
      { kind: RUN, name: 'reserve', errorCode: 'SOLD_OUT', errorMessage: 'none left' },
      { kind: RUN, name: 'charge', value: json('stored') },
      { kind: WAIT, name: 'approval', signals: ['approval'], signal: 'approval' },
      { kind: SIGNAL, name: 'approval', value: json('yes') },
      { kind: WAIT, name: 'objection', signals: ['objection'] },
      { kind: SIGNAL, name: 'objection', value: json('too late') },
      { kind: SLEEP, name: 'pause', state: EntryState.WAITING },
    ].map((entry) => ({ state: EntryState.ENDED, ...entry }));
    const outcomeOf = (...plan: Planned[]) =>
      w.stream.outcome(
        w.stream.assign({
          function: 'durable',
          payload: json(plan),
          contentType: 'application/json',
          journal: { entries },
        }),
      );
    const run = (name: string): Planned => ({ kind: 'run', name });
    const wait = (name: string): Planned => ({ kind: 'wait', name, ms: HOUR_MS });
    const mistake = (code: string) => ({
      retryable: false,
      error: { code, message: expect.stringContaining('charge') },
    });
    await scene.rule(async () => {
      expect(w.stream.hello.functions).toMatchObject([{ steps: true }]);
      const { result } = await outcomeOf(run('charge'), run('reserve'), wait('approval'), wait('objection'));
      expect(JSON.parse(Buffer.from(result).toString() || 'null')).toEqual([
        'stored',
        'SOLD_OUT',
        'yes',
        null,
      ]);
      expect(await outcomeOf({ kind: 'sleep', name: 'pause', ms: 0 }, run('ship'))).toMatchObject({
        kind: OutcomeKind.SNOOZE,
        suspension: { steps: ['pause'] },
      });
      expect(await outcomeOf(run('charge'), run('charge'))).toMatchObject(mistake('INVALID_STEP'));
      expect(await outcomeOf(wait('charge'))).toMatchObject(mistake('STEP_CHANGED'));
      expect(w.adapter.all('ran')).toEqual([]);
    });
  },

  async 'changed-child'(scene) {
    await scene.serve('child', (job) => job.json<number>());
    const [adapter, client] = [await atRealNode(scene), await scene.client()];
    adapter.work(1, { functions: ['durable'] });
    for (const inputs of [[10], [100, 200]]) {
      // The sleep causes a replay even if the children end within the first attempt.
      const plan: Planned[] = [
        { kind: 'map', name: 'invoices', inputs, drift: true },
        { kind: 'sleep', name: 'pause', ms: 50 },
      ];
      const job = await ended(scene, client, (await client.submit('durable', plan)).jobId);
      await scene.rule(() => expect(job).toMatchObject({ state: 'failed', error: { code: 'STEP_CHANGED' } }));
    }
  },

  async children(scene) {
    const ids = new Map<string, string>();
    await scene.serve('child', (job) => {
      ids.set(`${job.groupId}/${job.metadata.index}`, job.id);
      if (job.json() === 0) throw new NonRetryableError('zero', { code: 'ZERO' });
      return -job.json<number>();
    });
    const { journal, approve } = await untilApproval(scene, [
      { kind: 'map', name: 'päges', inputs: [3, 1, 2] },
      { kind: 'map', name: 'none', inputs: [] },
      { kind: 'map', name: 'bad', inputs: [1, 0] },
    ]);
    await scene.rule(async () => {
      expect(await approve()).toEqual([[-3, -1, -2], [], 'ZERO', 'Zoë']);
      const { groupId, startedAt } = journal[0]!;
      for (const place of [0, 1, 2].map((index) => `${groupId}/${index}`)) {
        const bytes = createHash('sha256').update(place).digest().subarray(0, 16);
        bytes.writeUIntBE(startedAt.getTime(), 0, 6);
        expect(ids.get(place)).toBe(ulidFromBytes(bytes));
      }
    });
  },
};
