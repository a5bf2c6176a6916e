import { expect, it } from 'vitest';
import { checkOnlyReplica } from '../../../../src/cluster/node/known/lone-founder.js';

it('lets a node without peers found a cluster only as the only replica of its StatefulSet', async () => {
  const check = (foundsAlone: boolean, replicas: number) =>
    checkOnlyReplica({ name: 'g-0', foundsAlone, scale: { prefix: 'g', replicas: async () => replicas } });
  await expect(check(true, 5)).rejects.toThrow('set --replicas to 3');
  await check(true, 1);
  await check(false, 5);
});
