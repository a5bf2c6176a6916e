/** Scenarios in which handlers do not end with their leases. */
import { expect } from 'vitest';
import { LeaseLostReason, OutcomeKind } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Scenario } from '../scene.js';
import { Working } from './working.js';

const jobId = '01J00000000000000000000000';

/** Starts a handler, and lets its attempt time out. The handler continues. */
async function hang(w: Working, fields: { jobId?: string } = {}): Promise<number> {
  const token = await w.job(fields);
  w.stream.send({ leasesLost: [{ leaseToken: token, reason: LeaseLostReason.TIMEOUT }] });
  await w.adapter.event('aborted', { token });
  return token;
}

export const HANGING: Record<string, Scenario> = {
  async 'hanging-job'(scene) {
    const w = await Working.start(scene, { concurrency: 4 });
    /** Assigns the job again. Resolves with the token, and with the outcome unless a handler starts. */
    const attempt = async () => {
      const token = w.stream.assign({ jobId });
      const started = () => w.adapter.find('job', { token });
      await scene.until('a start or an outcome', () => started() ?? w.nodes.outcomes(token)[0]);
      return { token, refusal: started() ? undefined : w.nodes.outcomes(token)[0] };
    };
    const succeeds = async () => {
      const { token, refusal } = await attempt();
      expect(refusal).toBeUndefined();
      w.adapter.finish(token);
      expect((await w.stream.outcome(token)).kind).toBe(OutcomeKind.COMPLETE);
    };
    const first = await hang(w, { jobId });
    await hang(w, { jobId });
    const other = await hang(w);
    // The handler of another job does not count, although the attempt takes the last slot.
    await scene.rule(succeeds);
    w.adapter.finish(other);
    await w.credit(6);
    await hang(w, { jobId });
    await scene.rule(async () => {
      for (const credit of [7, 8]) {
        const { token, refusal } = await attempt();
        expect(refusal).toMatchObject({ kind: OutcomeKind.SNOOZE });
        expect(refusal!.retryAfter!.seconds).toBeGreaterThanOrEqual(1);
        expect(w.stream.all('logs').at(-1)).toMatchObject({
          leaseToken: token,
          text: expect.stringContaining('3 earlier attempts still run'),
        });
        expect(await w.credit(credit)).toBe(credit);
      }
      await hang(w);
      expect(w.stream.credit).toBe(8);
      w.adapter.finish(first);
      await w.credit(9);
      await succeeds();
    });
  },

  async 'stuck-slots'(scene) {
    const w = await Working.start(scene);
    const reports = (): number[] => w.stream.frames.flatMap(({ stuckSlots }) => stuckSlots ?? []);
    const reported = (slots: number) =>
      w.stream.until(`${slots} stuck slots`, () => reports().at(-1) === slots);
    const running = await w.job();
    const [first, second] = [await hang(w), await hang(w)];
    await scene.rule(async () => {
      await reported(2);
      expect(await w.adapter.ask({ do: 'stuck' })).toMatchObject({ output: 2 });
      await scene.until('a warning', () => w.adapter.stderr.some((line) => line.includes('is stuck')));
    });
    await w.cut();
    await w.flush(running);
    await scene.rule(async () => {
      expect(reports()).toEqual([2]);
      for (const token of [first, second]) w.adapter.finish(token);
      await reported(0);
      expect(await w.adapter.ask({ do: 'stuck' })).toMatchObject({ output: 0 });
    });
  },
};
