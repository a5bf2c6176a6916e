/** Goal: if the disk of one node is full, clients use another node. If all disks are full, calls fail without delay. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Disposition, type SubmitJobsRequest } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Client, type GearmeshError } from '../../../../src/sdk/client/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { accepted, created, refusal, ScriptedNode, UPLOADED } from './scripted-node.js';

useSteadyTime();

const full = () =>
  refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED', {
    metadata: { limit: 'disk-reserve-bytes', value: '1' },
    retryAfterMs: 900,
  });

let a: ScriptedNode;
let b: ScriptedNode;
let client: Client;

beforeEach(async () => {
  [a, b] = await Promise.all([ScriptedNode.start(), ScriptedNode.start()]);
  client = new Client({ endpoints: [a.address, b.address], order: 'listed' });
});

afterEach(async () => {
  a.kill();
  b.kill();
  await client.close();
});

const failed = (call: Promise<unknown>): Promise<GearmeshError> =>
  call.then(
    () => Promise.reject(new Error('the call was accepted')),
    (error: GearmeshError) => error,
  );

describe('a submission that one node rejects because its disk is full', () => {
  test('moves to the next node with all pending submissions, in order and with the same ids', async () => {
    const first = client.submit('f', '1');
    const at = await a.submits.next();
    const frames = [await at.frames.next()];
    const second = client.submit('f', '2');
    frames.push(await at.frames.next());
    for (const frame of frames) at.send(accepted(frame, { results: [], error: full() }));
    const next = await b.submits.next();
    const ids: string[] = [];
    while (ids.length < 2) {
      const frame = await next.frames.next();
      ids.push(...frame.jobs.map(({ id }) => id));
      next.send(accepted(frame));
    }
    expect(ids).toEqual(frames.flatMap(({ jobs }) => jobs.map(({ id }) => id)));
    expect([(await first).jobId, (await second).jobId]).toEqual(ids);
    // Later jobs stay at the new node.
    const later = client.submit('f', '3');
    next.send(accepted(await next.frames.next()));
    await later;
  });

  test('fails after each node has rejected it, and the next submission is tried again', async () => {
    const call = failed(client.submit('f'));
    for (const node of [a, b]) {
      const stream = await node.submits.next();
      stream.send(accepted(await stream.frames.next(), { results: [], error: full() }));
      if (node === b) {
        expect(await call).toMatchObject({
          reason: 'LIMIT_REACHED',
          outcome: 'NOT_APPLIED',
          retryAfterMs: 900,
        });
        const next = client.submit('f');
        stream.send(accepted(await stream.frames.next(), { results: [], error: full() }));
        const again = await a.submits.next();
        again.send(accepted(await again.frames.next()));
        await next;
      }
    }
  });

  test('fails at once if the client has no other endpoint', async () => {
    const alone = new Client({ endpoints: a.address });
    const call = failed(alone.submit('f'));
    const stream = await a.submits.next();
    stream.send(accepted(await stream.frames.next(), { results: [], error: full() }));
    expect((await call).metadata.limit).toBe('disk-reserve-bytes');
    expect(a.submits.size).toBe(0);
    await alone.close();
  });
});

describe('other calls that one node rejects because its disk is full', () => {
  test('unary calls move to the next node, and fail when all nodes reject them', async () => {
    const answer = {
      scheduleId: 's',
      disposition: Disposition.CREATED,
      gearmanHandle: 'H:test:1',
      revision: 'r',
    };
    a.unary.set('createSchedule', () => {
      throw full();
    });
    b.unary.set('createSchedule', () => answer);
    await client.schedules.create({}, 'f');
    expect([...a.calls, ...b.calls]).toEqual(['createSchedule', 'createSchedule']);
    b.unary.set('createSchedule', () => {
      throw full();
    });
    const refused = await failed(client.schedules.create({}, 'f'));
    expect(refused.reason).toBe('LIMIT_REACHED');
    expect(a.calls.length + b.calls.length).toBe(4);
  });

  test('uploads move to the next node', async () => {
    const payload = Buffer.alloc(300_000, 'x');
    b.unary.set('submitJobs', ({ jobs }: SubmitJobsRequest) => ({
      results: jobs.map(({ id }) => created(id)),
      serverTime: undefined,
    }));
    const call = client.submit('f', payload);
    (await a.uploads.next()).fail(full());
    const { bytes } = await (await b.uploads.next()).take();
    expect(bytes.equals(payload)).toBe(true);
    await call;
  });

  test('a run moves to the next node', async () => {
    const run = client.run('f', UPLOADED);
    (await a.uploadedRun()).fail(full());
    const { request } = await b.uploadedRun();
    expect(request.job!.id).toBe(run.jobId);
    run.close();
  });
});
