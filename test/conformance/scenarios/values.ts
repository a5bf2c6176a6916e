/** Scenarios in which a value arrives unchanged, or its reader learns that it has not. */
import { expect } from 'vitest';
import type { JobInfo } from '../../../src/sdk/client/index.js';
import type { Scenario } from '../scene.js';
import { ended, submitByHttp } from './definitions.js';
import { atRealNode } from './intent.js';

const INVALID_RESULT = { is: 'error', reason: 'INVALID_RESULT' };
const INVALID_TYPE = 'application/vnd.gearmesh.invalid-result';

export const VALUES: Record<string, Scenario> = {
  async 'changed-value'(scene) {
    const answer = await (await atRealNode(scene)).ask({ do: 'lossy', function: 'f' });
    await scene.rule(async () => expect([answer.is, await scene.jobs()]).toEqual(['error', []]));
  },

  async 'large-integer'(scene) {
    const [adapter, client] = [await atRealNode(scene), await scene.client()];
    adapter.work(1, { functions: ['greet'] });
    const input = Buffer.from('{"name":"a","numbers":[1234567890123456789,1]}');
    const { id } = await ended(
      scene,
      client,
      await submitByHttp(scene, await scene.real.plain(), 'greet', input),
    );
    const { result } = await client.get(id, { view: 'full' });
    await scene.rule(() => expect(`${Buffer.from(result)}`).toMatch(/"sum": ?1234567890123456790\b/));
  },

  async 'invalid-result'(scene) {
    const adapter = await atRealNode(scene);
    adapter.work(1, { functions: ['greet'] });
    const typed = await adapter.ask({ do: 'call', input: { name: 'unencodable', numbers: [] } });
    await scene.serve('f', (_, ctx) => {
      ctx.resultContentType = INVALID_TYPE;
      return 'result.total: it is NaN';
    });
    await scene.rule(async () => {
      const [{ id }] = (await scene.jobs()) as [JobInfo];
      const job = await (await scene.client()).get(id, { view: 'full' });
      expect(job).toMatchObject({ state: 'succeeded', attempt: 1, resultContentType: INVALID_TYPE });
      expect(typed).toMatchObject(INVALID_RESULT);
      expect(await adapter.run()).toMatchObject({
        ...INVALID_RESULT,
        message: expect.stringContaining('result.total: it is NaN'),
      });
    });
  },
};
