import { expect, it } from 'vitest';
import { RecordingClient } from '../../../../src/sdk/testing/index.js';

it('accepts one undo for each step, and rejects one that needs the failure of all', async () => {
  const client = new RecordingClient();
  const flow = client.workflow('order');
  const conditions = ['pack', 'ship'].map((name) => ({ step: flow.job(name, 'f'), on: 'undo' as const }));
  expect(() => flow.job('refund', 'refund', {}, { after: conditions })).toThrow('one undo for each step');
  for (const after of conditions) flow.job(`refund-${after.step.name}`, 'refund', {}, { after });
  await flow.start();
  expect(client.submitted('refund')).toHaveLength(2);
});
