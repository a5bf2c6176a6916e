/** Goal: a rule of a job is sent as given or rejected, never dropped, and a successor stays behind its predecessor. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Group, GroupState } from '../../../../proto/gen/gearmesh/v1/group.js';
import type { SubmitJobsRequest } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Client, toMermaid, type Workflow } from '../../../../src/sdk/client/index.js';
import { ulidTimeMs } from '../../../../src/shared/common/ulid.js';
import { fromGroup } from '../../../../src/shared/model/groups/group-convert.js';
import { accepted, created, noLeader, refusal, ScriptedNode } from './scripted-node.js';

const ID = '01JGFJJZ000000000000000000';
const debounce = { key: 'k', ms: 1_000 };
let node: ScriptedNode;
let client: Client;

beforeEach(async () => {
  node = await ScriptedNode.start();
  client = new Client({ endpoints: node.address });
});

afterEach(async () => {
  vi.restoreAllMocks();
  node.kill();
  await client.close();
});

test.each<[object, string]>([
  [{ after: undefined }, 'after: expected the id of a job, not undefined'],
  [{ after: 'import-7' }, 'for a group, pass { groupId }'],
  [{ after: [ID, undefined] }, 'after[1]: expected the id of a job'],
  [{ after: { jobId: undefined } }, 'after.jobId: expected the id'],
  [{ after: { groupId: '' } }, 'after.groupId: expected a string that is not empty'],
  [{ after: { jobId: ID, groupId: 'g' } }, 'either jobId or groupId'],
  [{ after: { id: ID } }, 'after.id: unknown field'],
  [{ after: { jobId: ID, on: 'done' } }, 'after.on: expected succeeded or ended or failed'],
  [{ groupId: undefined }, 'groupId: expected a string'],
  [{ groupId: '' }, 'groupId: expected a string'],
  [{ idempotencyKey: undefined }, 'idempotencyKey: expected a string'],
  [{ idempotencyKey: 7 }, 'idempotencyKey: expected a string'],
  [{ debounce: 500 }, 'debounce: expected an object'],
  [{ debounce: { key: '', ms: 1 } }, 'debounce.key: expected a string'],
  [{ debounce: { key: 'k' } }, 'debounce.ms: expected a number'],
  [
    { debounce: { ...debounce, maxMs: 999 } },
    'debounce.maxMs: expected a number of milliseconds, at least 1000',
  ],
  [{ debounce, delayMs: 0 }, 'debounce cannot be combined with delayMs'],
  [{ debounce, after: ID }, 'debounce cannot be combined with after'],
  [{ debounce, throttle: debounce }, 'debounce cannot be combined with throttle'],
  [{ idempotencyKey: 'a', uniqueKey: 'b' }, 'idempotencyKey cannot be combined with uniqueKey'],
  [{ throttle: { key: 'k', ms: 0 } }, 'throttle.ms: expected a number of milliseconds, at least 1'],
  [{ unique: { replace: true } }, 'uniqueKey: expected a string'],
  [{ uniqueKey: 'k', unique: { windowMs: undefined } }, 'unique.windowMs: expected a number'],
  [{ uniqueKey: 'k', unique: { replace: 'no' } }, 'unique.replace: expected true or false'],
])('rejects %o', async (options, message) => {
  const error = { reason: 'INVALID_FIELD', message: expect.stringContaining(message) };
  await expect(client.submit('f', '', options)).rejects.toMatchObject(error);
  await expect(client.submitMany([{ function: 'f', ...options }])).rejects.toMatchObject(error);
  expect(() => client.run('f', '', options)).toThrow(message);
});

test('a schedule rejects the rules', async () => {
  for (const rule of [{ debounce }, { groupId: 'g' }, { after: ID }, { idempotencyKey: 'k' }]) {
    await expect(client.schedules.create({ hour: 1 }, 'f', '', rule as object)).rejects.toThrow(
      'of a schedule',
    );
    await expect(client.schedules.update(ID, { job: rule as object })).rejects.toThrow('unknown field');
  }
});

describe('order', () => {
  test('edits keep their order through the level check and a reconnect', async () => {
    const all = [client.submit('f', '1', { debounce })];
    const stream = await node.submits.next();
    const first = await stream.frames.next();
    all.push(client.submit('f', '2', { debounce }));
    stream.send(accepted(first, { results: [], error: noLeader() }));
    all.push(client.submit('f', '3', { debounce }));
    const next = await node.submits.next();
    const texts: string[] = [];
    while (texts.length < 3) {
      const frame = await next.frames.next();
      texts.push(...frame.jobs.map(({ payload }) => Buffer.from(payload).toString()));
      next.send(accepted(frame));
    }
    await Promise.all(all);
    expect(texts.join()).toBe('1,2,3');
  });

  test('an edit whose id has aged in the submitter gets a new id before it is sent', async () => {
    const now = vi.spyOn(Date, 'now');
    const editor = new Client({ endpoints: node.address });
    const oldMs = Date.now() - 600_000;
    now.mockReturnValueOnce(oldMs);
    const submitted = editor.submit('f', '', { debounce });
    const stream = await node.submits.next();
    const frame = await stream.frames.next();
    expect(ulidTimeMs(frame.jobs[0]!.id)).toBeGreaterThan(oldMs);
    stream.send(accepted(frame));
    await submitted;
    await editor.close();
  });

  test('a successor names the corrected id of a run', async () => {
    const run = client.run('first');
    const wrongId = run.jobId;
    const successor = client.submit('second', '', { after: wrongId });
    const stream = await node.submits.next();
    const error = refusal(status.INVALID_ARGUMENT, 'ID_TOO_OLD');
    stream.send(accepted(await stream.frames.next(), { results: [created('', { error })] }));
    const corrected = await stream.frames.next();
    expect(corrected.jobs).toHaveLength(1);
    stream.send(accepted(corrected));
    const frame = await stream.frames.next();
    expect(frame.jobs[0]!.after[0]!.jobId).toBe(corrected.jobs[0]!.id);
    expect(run.jobId).not.toBe(wrongId);
    stream.send(accepted(frame));
    await successor;
  });

  test('a successor waits for the upload of its predecessor, also in an all-or-nothing list', async () => {
    node.unary.set('submitJobs', ({ jobs }: SubmitJobsRequest) => ({ results: [created(jobs[0]!.id)] }));
    const all = Promise.all([
      client.submit('first', new Uint8Array(1 << 20), { id: ID }),
      client.submit('second', '', { after: ID }),
      client.submitMany([{ function: 'third', after: ID }], { allOrNothing: true }),
      client.submit('other', '', { groupId: 'g' }),
    ]);
    const stream = await node.submits.next();
    for (const fn of ['other', 'second', 'third']) {
      const frame = await stream.frames.next();
      expect(frame.jobs.map((job) => job.function)).toEqual([fn]);
      stream.send(accepted(frame));
      if (fn === 'other') await (await node.uploads.next()).take();
    }
    await all;
  });
});

describe('a workflow', () => {
  test.each<[(flow: Workflow) => unknown, string]>([
    [(flow) => [flow.job('a', 'f'), flow.map('a', 'f', [])], 'already has a step "a"'],
    [(flow) => flow.job('', 'f'), 'step: expected a string'],
    [(flow) => flow.job('a', 'f', '', { after: undefined }), 'after: expected a step'],
    [
      (flow) => flow.job('a', 'f', '', { after: client.workflow('w').job('b', 'f') }),
      'step of this workflow',
    ],
    [(flow) => flow.job('a', 'f', '', { debounce } as object), 'options.debounce: unknown field'],
    [(flow) => flow.job('a', 'f', '', { metadata: { step: 'b' } }), 'metadata.step'],
    [(flow) => flow.map('a', 'f', 'text'), 'payloads: expected a list'],
    [(flow) => flow.map('a'.repeat(250), 'f', []), 'up to 254 bytes'],
    [(flow) => flow.job('a', 'f').id, 'no id until start'],
    [() => client.workflow('w', { id: undefined }), 'id: expected a string'],
  ])('rejects an invalid declaration (%#)', (declare, message) => {
    expect(() => declare(client.workflow('w'))).toThrow(message);
  });

  function existing(group: Partial<Group>): Workflow {
    const createdAt = { seconds: 1_700_000_000, nanos: 5e6 };
    node.unary.set('createGroup', () => Group.create({ id: 'w', namespace: 'default', createdAt, ...group }));
    const flow = client.workflow('w', { id: 'w' });
    flow.job('a', 'f', 'payload');
    return flow;
  }

  test('that was abandoned is not started', async () => {
    const flow = existing({ state: GroupState.FAILED, abandoned: true });
    await expect(flow.start()).rejects.toThrow('was abandoned before its start was complete');
    expect(node.submits.size).toBe(0);
  });

  test('has an unknown outcome if its last step is refused', async () => {
    node.unary.set('closeGroup', () => {
      throw refusal(status.PERMISSION_DENIED, 'PERMISSION_DENIED');
    });
    const started = existing({ state: GroupState.OPEN }).start();
    const stream = await node.submits.next();
    stream.send(accepted(await stream.frames.next()));
    await expect(started).rejects.toMatchObject({ reason: 'PERMISSION_DENIED', outcome: 'UNKNOWN' });
  });

  test('derives its ids as earlier versions did, and never replaces them', async () => {
    const started = existing({ state: GroupState.OPEN }).start();
    const stream = await node.submits.next();
    const frame = await stream.frames.next();
    expect(ulidTimeMs(frame.jobs[0]!.id)).toBe(1_700_000_000_005);
    expect(frame.jobs[0]!.id).toMatchInlineSnapshot(`"01HF7YAT05R09W2Z8TEZX1X382"`);
    stream.send(
      accepted(frame, { results: [created('', { error: refusal(status.INVALID_ARGUMENT, 'ID_TOO_OLD') })] }),
    );
    await expect(started).rejects.toMatchObject({ reason: 'ID_TOO_OLD', message: 'step "a": ID_TOO_OLD' });
    expect(node.calls).not.toContain('closeGroup');
  });
});

test('a picture shows the steps, and names stay text', () => {
  const name = '"]; click s0 <b>`#1;\n%%\u202e';
  const nested = { id: 'w/part', state: GroupState.FAILED, counts: { jobs: 3, succeeded: 2, failed: 1 } };
  const steps = [
    { name, jobId: 'A', state: 4, after: [{ groupId: '<x>' }] },
    { name: 'a-part', group: nested, after: [{ jobId: 'A' }] },
    { name: 'undo', jobId: 'B', state: 6, errorCode: 'NOT_NEEDED', after: [{ groupId: 'w/part', on: 3 }] },
  ];
  expect(toMermaid(fromGroup(Group.create({ steps })))).toMatchInlineSnapshot(`
    "flowchart LR
      s0["#34;#93;#59;#32;click s0 #60;b#62;#96;#35;1#59;#65533;#37;#37;#65533;<br>succeeded"]
      s1[["a-part<br>2 of 3 succeeded, 1 failed"]]
      s2["undo<br>not needed"]
      s3(["group #60;x#62;"])
      s3 --> s0
      s0 --> s1
      s1 -. failed .-> s2
      style s0 fill:#dcfce7,stroke:#15803d,color:#000
      style s1 fill:#fee2e2,stroke:#b91c1c,color:#000"
  `);
});
