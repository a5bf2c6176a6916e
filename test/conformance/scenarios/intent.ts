/** Scenarios in which a job goes where it was meant to go, or its submitter learns of it. */
import { expect } from 'vitest';
import { gearmesh } from '../../support/cli.js';
import { Postgres } from '../../support/postgres.js';
import type { Adapter } from '../adapter-process.js';
import type { Scenario, Scene } from '../scene.js';

const [DONE, ERROR] = [{ is: 'done' }, { is: 'error' }];

export async function atRealNode(scene: Scene): Promise<Adapter> {
  return scene.adapter({ GEARMESH_ENDPOINT: (await scene.real.plain()).endpoints[0]! });
}

export const INTENT: Record<string, Scenario> = {
  async 'namespace-variable'(scene) {
    const adapter = await scene.adapter({ ADAPTER_ENDPOINT: (await scene.real.plain()).endpoints[0]! });
    const { id } = await adapter.submit();
    await scene.rule(async () => {
      expect(await scene.jobs()).toMatchObject([{ id }]);
      adapter.work();
      await adapter.event('job', { id });
    });
  },

  async 'rejected-batch'(scene) {
    const [adapter, client] = [await atRealNode(scene), await scene.client()];
    await client.queues.limit('f', { normal: 3 });
    expect(await adapter.ask({ do: 'batch', function: 'f', count: 2 })).toMatchObject(DONE);
    const answer = await adapter.ask({ do: 'batch', function: 'f', count: 3 });
    await scene.rule(() => expect(answer).toMatchObject(ERROR));
    expect(await scene.jobs()).toHaveLength(3);
  },

  async 'empty-condition'(scene) {
    const [adapter, client] = [await atRealNode(scene), await scene.client()];
    for (const key of ['acme', 'globex']) await client.submit('f', '', { key });
    const list = (key: string) => adapter.ask({ do: 'list', function: 'f', key });
    expect(await list('acme')).toMatchObject({ output: 1 });
    await scene.rule(async () =>
      expect(await list('')).toMatchObject({ ...ERROR, message: expect.stringMatching(/key/i) }),
    );
  },

  async 'unknown-option'(scene) {
    const answer = await (await atRealNode(scene)).submit({ misspelt: true });
    await scene.rule(async () => {
      expect(answer).toMatchObject({ ...ERROR, message: expect.stringContaining('delai') });
      expect(await scene.jobs()).toEqual([]);
    });
  },

  async 'assigned-payload'(scene) {
    const [adapter, client] = [await atRealNode(scene), await scene.client()];
    const answer = await adapter.submit({ function: 'sealed' });
    const jobs = await Promise.all((await scene.jobs()).map(({ id }) => client.get(id, { view: 'full' })));
    const stored = jobs.map(({ payload }) => `${Buffer.from(payload)}`);
    await scene.rule(() => expect(stored).toEqual(answer.is === 'done' ? ['sealed'] : []));
  },

  async 'no-transaction'(scene) {
    const postgres = await Postgres.start();
    scene.defer(() => postgres.remove());
    const db = await postgres.connect();
    scene.defer(() => db.end());
    await db.query((await gearmesh(['outbox', 'schema'])).stdout);
    const answer = await (await atRealNode(scene)).ask({ do: 'outbox', url: postgres.url });
    await scene.rule(async () => {
      expect(answer).toMatchObject({ ...ERROR, message: expect.stringMatching(/transaction/i) });
      expect((await db.query('SELECT * FROM gearmesh_outbox')).rows).toEqual([]);
    });
  },
};
