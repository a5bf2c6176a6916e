/** Goal: the commands in docs/operating/membership.md work as printed. Only their ports are replaced. */
import { rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { Client } from '../../src/sdk/client/index.js';
import { Exercise } from '../support/exercise.js';
import { freePorts } from '../support/ports.js';

it('one node grows to three and shrinks to one, with its job', async () => {
  const exercise = new Exercise(['docs/operating/membership.md'], await freePorts(10));
  onTestFinished(() =>
    exercise.killAll().then(() => rmSync(exercise.folder, { recursive: true, force: true })),
  );
  await exercise.runUpTo('cluster remove');
  const client = new Client({ endpoints: exercise.endpoints });
  onTestFinished(() => client.close());
  const roles = async (): Promise<string[]> => (await client.cluster.get()).nodes.map(({ role }) => role);
  expect(await roles()).toHaveLength(3);
  expect(await roles()).not.toContain('learner');
  await exercise.runUpTo();
  expect(await roles()).toEqual(['leader']);
  expect(await client.queues.get('mail')).toMatchObject({ waiting: { normal: 1 } });
});
