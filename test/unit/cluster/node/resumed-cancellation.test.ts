/** Goal: a worker that continues its session at another node gets the cancellations that it has missed. */
import { expect, it } from 'vitest';
import { SimFixture } from './sim-fixture.js';

const nothing = (): void => {};

it('sends the cancellation with the rest of its grace period, and none for other jobs', async () => {
  const fixture = await SimFixture.started(5);
  const { leader, follower } = fixture;
  const id = await fixture.submit(leader);
  await fixture.submit(leader);
  const { session, got } = await fixture.worker(follower, 2);
  await fixture.until(() => got.length === 2);
  const heldTokens = got.map(({ token }) => token);
  session.ack(heldTokens);
  session.detach();
  const request = { namespace: 'default', id, reason: 'enough', graceMs: 60_000 };
  await fixture.settled(leader.node!.change('cancelJob', request, {}));
  await fixture.pass(3_000);

  const cancels: unknown[] = [];
  const port = {
    assigned: nothing,
    leasesLost: nothing,
    cancelRequested: (token: number, reason: string, ms: number) =>
      cancels.push([token, reason, Math.round(ms / 1_000)]),
    redirect: nothing,
    drain: nothing,
    closed: nothing,
  };
  const resume = { session: session.id, secret: session.secret, heldTokens };
  await fixture.settled(leader.node!.attachSession(resume, port));
  expect(cancels).toEqual([[heldTokens[0], 'enough', 57]]);
});
