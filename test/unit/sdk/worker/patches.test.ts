import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { attempt } from '../../../../src/sdk/testing/attempt.js';
import { runSteps } from '../../../../src/sdk/testing/index.js';
import { MadeUpJournal } from '../../../../src/sdk/testing/made-up-journal.js';
import type { Handler, Steps } from '../../../../src/sdk/worker/index.js';
import { withSteps } from '../../../../src/sdk/worker/steps/steps.js';

type Act = (name: string) => Promise<unknown>;
/** `isNew` is `patched` in the new code, and a constant before the patch and after its removal. */
type Shape = (step: Steps, act: Act, isNew: () => boolean) => Promise<unknown>;

const SHAPES: Record<string, Shape> = {
  'replaces a step': async (step, act, isNew) => {
    await act(isNew() ? 'new' : 'old');
    await step.sleep('pause', 1);
    await act('last');
  },
  'is beside a common step': async (step, act, isNew) => {
    const name = isNew() ? 'new' : 'old';
    await Promise.all([act(name), step.sleep('pause', 1)]);
  },
  'begins after a common action': async (step, act, isNew) => {
    const name = isNew() ? 'new' : 'old';
    await Promise.all([act('common'), act(name)]);
    await step.sleep('pause', 1);
  },
  'is in a parallel branch': (step, act, isNew) =>
    Promise.all([
      step.sleep('other', 1).then(() => act('last')),
      act('a')
        .then(() => act('b'))
        .then(() => act(isNew() ? 'new' : 'old'))
        .then(() => step.sleep('pause', 1)),
    ]),
  'adds the end': async (step, act, isNew) => isNew() && act('new').then(() => step.sleep('pause', 1)),
};

beforeEach(() => {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
});

const CASES = Object.keys(SHAPES)
  .flatMap((name) => [[name, false] as const, [name, true] as const])
  // Only the first action after the call is announced, so the journal has no trace of another one that was interrupted.
  .filter(([name, isInterrupted]) => !(isInterrupted && name === 'begins after a common action'));

it.each(CASES)(
  'old code leaves a job whose patch %s, and code without the patch continues it (interrupted: %s)',
  async (name, isInterrupted) => {
    const journal = new MadeUpJournal({});
    const done: string[] = [];
    const start = async (isNew: (step: Steps) => boolean, fails = false) => {
      const handler = async (_: unknown, step: Steps) => {
        const act: Act = (one) =>
          step.run(one, () => (fails && one === 'new' ? Promise.reject(new Error('503')) : done.push(one)));
        await SHAPES[name]!(step, act, () => isNew(step));
      };
      const spec = JobSpec.create({ function: 'f' });
      const { report } = await attempt(spec, 'default', withSteps('f', handler) as Handler, {}, journal);
      journal.wake([], 1);
      return report;
    };
    await start((step) => step.patched('patch'), isInterrupted);
    expect(await start(() => false)).toMatchObject({
      outcome: 'snoozed',
      logs: [expect.stringContaining('step "patch": the job has taken this patch')],
    });
    await start(() => true);
    expect(await start(() => true)).toMatchObject({ outcome: 'succeeded' });
    expect(done.filter((one) => one === 'new' || one === 'old')).toEqual(['new']);
  },
);

it.each([[['mail']], [['audit', 'mail']], [[]]])(
  'continues a job whose patch was retired, with the later steps %j',
  async (later) => {
    const done: string[] = [];
    const code = (hasCall: boolean, names: string[]) => async (_: unknown, step: Steps) => {
      const act: Act = (name) => step.run(name, () => done.push(name));
      await act(!hasCall || step.patched('bank') ? 'charge' : 'old');
      for (const name of names) await act(name);
      await act(step.patched('post') ? 'label' : 'old');
      await step.sleep('pause', 9);
      await act('ship');
    };
    const deploy = { afterMs: 1, handler: code(false, later) };
    expect(await runSteps('f', code(true, ['mail']), '', { deploy })).toMatchObject({ outcome: 'succeeded' });
    expect(done).toEqual(['charge', 'mail', 'label', ...later.slice(0, -1), 'ship']);
  },
);
