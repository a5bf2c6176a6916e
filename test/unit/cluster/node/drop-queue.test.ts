import { expect, it } from 'vitest';
import { SimFixture } from './sim-fixture.js';

it('a rejected drop names the function and the reason', async () => {
  const fixture = await SimFixture.started(11);
  const { node } = fixture.follower;
  const drop = (fn: string) => fixture.settled(node!.change('dropQueue', { namespace: 'default', fn }, {}));
  await expect(drop('report')).rejects.toMatchObject({
    code: 'NOT_FOUND',
    message: 'function report not found',
  });
  const job = await fixture.submit(fixture.follower, { function: 'report' });
  await expect(drop('report')).rejects.toMatchObject({
    code: 'WRONG_STATE',
    message: expect.stringMatching(/^the function report has workers or unfinished jobs/),
  });
  await fixture.settled(
    node!.change('cancelJob', { namespace: 'default', id: job, reason: '', graceMs: 0 }, {}),
  );
  await expect(drop('report')).resolves.toMatchObject({ value: 1 });
  expect(fixture.core(fixture.leader).queues(null)).toEqual([]);
});
