import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { SaveCheckpointRequest, WorkerServiceService } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { Cursor } from '../../../../src/sdk/client/connection/endpoints.js';
import { callWithLease } from '../../../../src/sdk/worker/lease-call.js';
import { poolOf } from '../../../../src/sdk/worker/options.js';
import { refusal, ScriptedNode } from '../client/scripted-node.js';

test.for([
  ['UNKNOWN', 'LEASE_LOST'],
  ['UNKNOWN', 'WRONG_STATE'],
  ['NOT_APPLIED', 'LEASE_LOST'],
  ['NOT_APPLIED', 'WRONG_STATE'],
] as const)(
  'a call keeps the outcome %s of its first try if the second fails with %s',
  async ([outcome, reason], { onTestFinished }) => {
    const node = await ScriptedNode.start();
    const pool = poolOf({ endpoints: [node.address] });
    onTestFinished(() => {
      pool.close();
      node.kill();
    });
    const errors = [
      refusal(status.DEADLINE_EXCEEDED, 'CANCELLED', { metadata: { outcome } }),
      refusal(status.FAILED_PRECONDITION, reason),
    ];
    node.unary.set('saveCheckpoint', () => {
      throw errors.shift();
    });
    const lease = {
      cursor: new Cursor(pool, 0, { first: 0 }),
      leaseToken: 1,
      ended: new AbortController().signal,
    };
    const call = callWithLease(
      lease,
      WorkerServiceService.saveCheckpoint,
      SaveCheckpointRequest.create(),
      'repeatable',
      'not saved',
    );
    await expect(call).rejects.toMatchObject({ reason, outcome });
  },
);
