import { expect, onTestFinished, test } from 'vitest';
import {
  type ListGrantsRequest,
  ListGrantsResponse,
  Role,
} from '../../../../proto/gen/gearmesh/v1/access.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { ScriptedNode } from './scripted-node.js';

test('listGrants reads all pages, and marks the roles of a newer version as unknown', async () => {
  const node = await ScriptedNode.start();
  const client = new Client({ endpoints: node.address });
  onTestFinished(() => client.close().then(() => node.kill()));
  node.unary.set('listGrants', ({ pageToken }: ListGrantsRequest) =>
    ListGrantsResponse.create(
      pageToken === ''
        ? { grants: [{ role: Role.WORKER }], nextPageToken: 'p2' }
        : { grants: [{ role: 99 as Role }] },
    ),
  );
  expect(await client.access.listGrants()).toMatchObject([{ role: 'worker' }, { role: 'unknown' }]);
});
