/** Commands of clients, run within the test process. They connect to a real gRPC server with a fake node. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { JobWatcher } from '../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { run } from '../../../../src/tools/cli/main.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { jobView, queueView } from '../../server/api/grpc/fake-node.js';
import { type GrpcFixture, startGrpcFixture } from '../../server/api/grpc/harness.js';
import { gearmesh, testContext } from './context.js';

useSteadyTime();

const JOB_ID = '01ARZ3NDEKTSV4RRFFQ69G5FAV';
/** Address without a listener: port 1 requires privileges. */
const UNREACHABLE = '127.0.0.1:1';

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture();
});
afterEach(() => fixture.stop());

const at = (): string[] => ['--endpoint', fixture.server.address];

describe('--timeout', () => {
  test('ends "work" if no node accepts the worker', async () => {
    const done = await gearmesh([
      'work',
      'f',
      '--endpoint',
      UNREACHABLE,
      '--timeout',
      '100ms',
      '--',
      process.execPath,
    ]);
    expect(done.code).toBe(5);
    expect(done.err).toContain('no node accepted this worker within --timeout');
  });

  test('does not end a worker that has started', async () => {
    const stop = new AbortController();
    const args = ['work', 'f', ...at(), '--timeout', '2s', '--', process.execPath];
    const done = gearmesh(args, { signal: stop.signal });
    await fixture.node.until(() => fixture.node.sessions.length === 1);
    let hasEnded = false;
    void done.then(() => {
      hasEnded = true;
    });
    await new Promise<void>((late) => AbortSignal.timeout(2_200).addEventListener('abort', () => late()));
    expect(hasEnded).toBe(false);
    stop.abort();
    expect((await done).code).toBe(0);
  });

  test('may be longer than 2^31 ms', async () => {
    const stop = new AbortController();
    const done = gearmesh(['work', 'f', ...at(), '--timeout', '30d', '--', process.execPath], {
      signal: stop.signal,
    });
    await Promise.race([fixture.node.until(() => fixture.node.sessions.length === 1), done]);
    stop.abort();
    expect(await done).toMatchObject({ code: 0, err: expect.not.stringContaining('--timeout') });
  });

  test('limits the total time of "cluster replace"', async () => {
    let gaveUp = false;
    fixture.node.changeMembers = ({ names: [name] }, call, progress) =>
      new Promise((_, reject) => {
        progress(`removed ${name}`);
        call.signal?.addEventListener('abort', () => {
          gaveUp = true;
          fixture.node.note();
          reject(new GearmeshError('CANCELLED', { outcome: 'UNKNOWN' }));
        });
      });
    const done = await gearmesh(['cluster', 'replace', 'n3', ...at(), '--timeout', '300ms']);
    expect(done).toMatchObject({ code: 5, out: '' });
    expect(done.err).toContain('removed n3');
    await fixture.node.until(() => gaveUp);
  });
});

describe('gearmesh cluster', () => {
  test('replace prints each step, and its revision with --json', async () => {
    const done = await gearmesh(['cluster', 'replace', 'n3', ...at(), '--json']);
    expect(done).toMatchObject({ code: 0, err: 'removed n3\nadded n3\n' });
    expect(JSON.parse(done.out)).toEqual({
      node: 'n3',
      replaced: true,
      revision: expect.stringMatching(/^0-/),
    });
  });

  test('recover without --yes changes nothing and prints the command that continues the cluster', async () => {
    const done = await gearmesh(['cluster', 'recover', 'n1', ...at()]);
    expect(fixture.node.calls.at(-1)).toEqual(['recoverNode', 'n1', false]);
    expect(done).toMatchObject({ code: 0, err: '' });
    expect(done.out).toBe(
      [
        'the data of n1 would restore 1,204 jobs as of 2026-01-02T03:04:05Z (log entry 5,012)',
        '- at least 12 later log entries would be lost',
        'nothing was changed; to continue the cluster from this data, run:',
        `gearmesh cluster recover n1 --endpoint ${fixture.server.address} --yes`,
        '',
      ].join('\n'),
    );
  });

  test('recover --drop-tokens fails if the node has kept the tokens', async () => {
    const args = ['cluster', 'recover', 'n1', ...at(), '--yes', '--drop-tokens'];
    expect(await gearmesh(args)).toMatchObject({
      code: 7,
      err: expect.stringContaining('delete its API tokens'),
    });
    const recover = vi.spyOn(fixture.node, 'recoverNode');
    recover.mockResolvedValue({ ...fixture.node.recovery, areTokensDropped: true });
    expect(await gearmesh(args)).toMatchObject({ code: 0 });
    expect(recover).toHaveBeenCalledWith('n1', true, expect.objectContaining({ tokens: 'drop' }));
  });

  test('recover --yes prints the commands that add the other nodes again', async () => {
    const done = await gearmesh(['cluster', 'recover', 'n1', ...at(), '--yes']);
    expect(fixture.node.calls.at(-1)).toEqual(['recoverNode', 'n1', true]);
    expect(done.out).toBe(
      [
        'the cluster continues on n1 with 1,204 jobs as of 2026-01-02T03:04:05Z (log entry 5,012)',
        'add the other nodes again with:',
        'gearmesh cluster replace n2 --endpoint n1:7730',
        'gearmesh cluster replace n3 --endpoint n1:7730',
        '',
      ].join('\n'),
    );
    const script = await gearmesh(['cluster', 'recover', 'n1', ...at(), '--yes', '--json']);
    expect(JSON.parse(script.out)).toMatchObject({
      node: 'n1',
      recovered: true,
      as_of: '2026-01-02T03:04:05.000Z',
      lost_jobs_max: 256,
      cluster_id: 'c2',
      revision: expect.stringMatching(/^0-/),
    });
  });

  test('can-restart has exit code 130 if it is stopped while it waits', async () => {
    const stop = new AbortController();
    const { clusterNow } = fixture.node;
    fixture.node.cluster = async () => {
      // The signal should arrive in the pause between two checks. If it arrives during a check, the exit code is the same.
      setTimeout(() => stop.abort('SIGINT'), 250);
      return { ...clusterNow, leader: '' };
    };
    const args = ['cluster', 'can-restart', 'n1', ...at(), '--timeout', '10min'];
    const done = await gearmesh(args, { signal: stop.signal });
    expect(done).toMatchObject({ code: 130, out: '', err: expect.not.stringContaining('AbortError') });
  });

  test('transfer prints its revision with --json', async () => {
    const { out } = await gearmesh(['cluster', 'transfer', ...at(), '--json']);
    expect(JSON.parse(out)).toEqual({ leader: 'n2', term: 4, revision: expect.stringMatching(/^0-/) });
  });
});

describe('gearmesh status', () => {
  test('works without a leader', async () => {
    const noLeader = (read: { consistency: string }): void => {
      if (read.consistency !== 'eventual') throw new GearmeshError('NO_LEADER');
    };
    const { clusterNow, queues } = fixture.node;
    fixture.node.cluster = async (read) => {
      noLeader(read);
      return { ...clusterNow, leader: '' };
    };
    fixture.node.listQueues = async (_, read) => {
      noLeader(read);
      return { queues, next: null };
    };
    const without = await gearmesh(['status', ...at(), '--timeout', '200ms']);
    expect(without.code).not.toBe(0);
    const done = await gearmesh(['status', ...at(), '--eventual']);
    expect(done).toMatchObject({ code: 0, err: '' });
    expect(done.out).toContain('no leader');
    expect(done.out).not.toContain('serving');
  });

  test.each([
    ['a leader', { leader: '' }, '', []],
    ['a sick node with --timeout', {}, 'the disk is slow', ['--timeout', '1m']],
  ])('waits for %s', async (_, view, sickness, flags) => {
    const { clusterNow } = fixture.node;
    const members = clusterNow.members.map((member) => ({ ...member, sickness }));
    const recovered = new Promise((resolve) => setTimeout(resolve, 1_800));
    fixture.node.cluster = async ({ consistency }) =>
      consistency === 'eventual' ? { ...clusterNow, ...view, members } : recovered.then(() => clusterNow);
    expect(await gearmesh(['cluster', 'status', ...at(), ...flags])).toMatchObject({ code: 0 });
  });

  test('shows the cause if its only endpoint is sick', async () => {
    const { clusterNow } = fixture.node;
    const members = clusterNow.members.map((member) => ({ ...member, sickness: 'the disk is slow' }));
    fixture.node.cluster = async (read) => {
      if (read.consistency !== 'eventual') throw new GearmeshError('NO_LEADER');
      return { ...clusterNow, members };
    };
    expect(await gearmesh(['cluster', 'status', ...at()])).toMatchObject({
      code: 4,
      out: expect.stringContaining('n1: the disk is slow.'),
      err: expect.stringContaining('n1 is sick, so this status may be out of date'),
    });
  });
});

describe('the JSON of a job', () => {
  const details = Buffer.from('more');
  const error = { code: 'E', message: 'why', details };

  test('contains all fields', async () => {
    fixture.node.job = (id) =>
      jobView({
        id,
        state: 'failed',
        foreground: true,
        traceparent: 'tp',
        runTimeoutMs: 1_500,
        startDeadlineWall: 1_800_000_000_000,
        retentionMs: 60_000,
        token: 9,
        attempt: 1,
        cancelReason: 'because',
        dataCount: 3,
        error,
        attempts: [{ number: 1, worker: 'w', node: 'n1', startedWall: 1, endedWall: 2, error }],
      });
    const job = JSON.parse((await gearmesh(['jobs', 'get', JOB_ID, ...at(), '--json'])).out) as object;
    expect(job).toMatchObject({
      foreground: true,
      traceparent: 'tp',
      max_attempts: 5,
      retry: { initial_backoff_ms: 1_000, max_backoff_ms: 300_000, multiplier: 2, jitter: 0.2 },
      run_timeout_ms: 1_500,
      start_deadline: new Date(1_800_000_000_000).toISOString(),
      result_retention_ms: 60_000,
      lease_token: 9,
      cancel_reason: 'because',
      data_count: 3,
      error: { code: 'E', message: 'why', details: 'more' },
      attempts: [{ number: 1, error: { code: 'E', message: 'why', details: 'more' } }],
    });
    const text = (await gearmesh(['jobs', 'get', JOB_ID, ...at()])).out;
    expect(text).toMatch(/^cancellation +because$/m);
  });

  test.each([
    ['failed', { code: 'E', message: 'why', details: 'more' }],
    ['cancelled', { code: 'E', message: 'why', details: 'more' }],
    ['expired', { code: 'E', message: 'why', details: 'more' }],
  ] as const)('is also printed by --wait if the job is %s', async (state, expected) => {
    fixture.node.watchJob = async (_namespace, id, watcher: JobWatcher) => {
      setImmediate(() => {
        watcher.state('accepted', jobView({ id }));
        watcher.data(1, 0, [Buffer.from('part')], 1);
        watcher.state('ended', jobView({ id, state, attempt: 1, dataCount: 1, error }));
      });
      return { close: () => {} };
    };
    const done = await gearmesh(['submit', 'f', 'x', ...at(), '--wait', '--json', '--id', ulid()]);
    expect(done.code).toBe(1);
    expect(JSON.parse(done.out)).toMatchObject({ state, attempt: 1, error: expected, data: 'part' });
    expect(done.err).toContain('why');
  });
});

test.each([
  [0, 0],
  [1, 1],
])('submit --wait whose data begins with the chunk %i exits with %i', async (first, code) => {
  fixture.node.watchJob = async (_namespace, id, watcher: JobWatcher) => {
    setImmediate(() => {
      watcher.state('accepted', jobView({ id }));
      if (first > 0) watcher.dataGap(1, 0, first - 1, 1);
      watcher.data(1, first, [Buffer.from('part')], 1);
      watcher.state('ended', jobView({ id, state: 'succeeded', attempt: 1, dataCount: first + 1 }));
    });
    return { close: () => {} };
  };
  expect(await gearmesh(['submit', 'f', 'x', ...at(), '--wait'])).toMatchObject({ code, out: 'part' });
});

test.each([
  ['with the relative time on a terminal', true, /succeeded at 2020-01-31T12:00:00\.000Z \(\d+ d ago\)$/m],
  ['as ISO 8601 in a pipe', false, /succeeded at 2020-01-31T12:00:00\.000Z$/m],
])('gearmesh jobs explain prints a time %s', async (_, isTTY, expected) => {
  fixture.node.job = (id) =>
    jobView({ id, state: 'succeeded', finishedWall: Date.parse('2020-01-31T12:00:00Z') });
  const { context, out } = testContext();
  Object.assign(context.stdout, { isTTY });
  expect(await run(['jobs', 'explain', JOB_ID, ...at()], context)).toBe(0);
  expect(out()).toMatch(expected);
});

test.each([
  [['queues', 'purge', 'f'], 'f: 1 job deleted\n'],
  [['queues', 'drop', 'f'], 'f: deleted, with 1 ended job\n'],
  [['jobs', 'cancel', '--function', 'f'], '1 job cancelled or asked to stop\n'],
  [['jobs', 'retry', '--function', 'f'], '1 job queued again\n'],
])('the command %j reports one job in the singular', async (args, out) => {
  fixture.node.answers.purgeQueue = fixture.node.answers.dropQueue = async () => ({ revision: 1, value: 1 });
  expect(await gearmesh([...args, ...at()])).toMatchObject({ code: 0, out });
});

describe('gearmesh jobs list', () => {
  test.each([
    [[], true],
    [['--order', 'oldest'], false],
    [['--json'], false],
    [['--json', '--order', 'newest'], true],
  ])('with the flags %j requests the newest job first: %s', async (args, newestFirst) => {
    expect((await gearmesh(['jobs', 'list', ...args, ...at()])).code).toBe(0);
    const asked = fixture.node.calls.find(([name]) => name === 'listJobs');
    expect(asked![1]).toMatchObject({ newestFirst });
  });
});

describe('the warning of gearmesh submit that no worker offers the function', () => {
  test.each([
    [0, 0, 'queued', true],
    [1, 0, 'queued', false],
    [0, 1, 'queued', false],
    [0, 0, 'running', false],
  ] as const)(
    'with %i workers, %i leases and a %s job is printed: %s',
    async (workers, running, state, hasWarning) => {
      fixture.node.queues = [queueView('f', { workers, running })];
      fixture.node.submitAnswer = async ([spec]) => [
        { jobId: spec!.id, seq: 1, disposition: 'created', state, revision: 1, error: null },
      ];
      const done = await gearmesh(['submit', 'f', 'x', ...at()]);
      expect(done.code).toBe(0);
      expect(done.err).toBe(hasWarning ? 'no worker offers f: the job waits until one does\n' : '');
      expect((await gearmesh(['submit', 'f', 'x', '--json', ...at()])).err).toBe('');
    },
  );
});

test('gearmesh status --watch repeats the status until it is stopped', async () => {
  const stop = new AbortController();
  const args = ['status', '--watch', '10ms', '--json', ...at()];
  const done = gearmesh(args, { signal: stop.signal });
  const reads = (): number => fixture.node.calls.filter(([name]) => name === 'listQueues').length;
  await fixture.node.until(() => reads() >= 3);
  stop.abort();
  const { code, out } = await done;
  expect(code).toBe(0);
  const lines = out.trimEnd().split('\n');
  expect(lines.length).toBeGreaterThanOrEqual(2);
  for (const line of lines) expect(JSON.parse(line)).toHaveProperty('queues');
});

test('gearmesh jobs watch prints the result of a job that was submitted earlier', async () => {
  fixture.node.watchJob = async (_namespace, id, watcher: JobWatcher) => {
    setImmediate(() => {
      watcher.state('accepted', jobView({ id, state: 'running' }));
      watcher.state('ended', jobView({ id, state: 'succeeded', attempt: 1, result: Buffer.from('done') }));
    });
    return { close: () => {} };
  };
  expect(await gearmesh(['jobs', 'watch', JOB_ID, ...at()])).toEqual({ code: 0, out: 'done', err: '' });
  fixture.node.watchJob = async () => ({ close: () => {} });
  const late = await gearmesh(['jobs', 'watch', JOB_ID, '--timeout', '200ms', ...at()]);
  expect(late).toMatchObject({ code: 5, err: expect.stringContaining('time') });
});

test.each([
  ['jobs cancel', 'WRONG_STATE', 7, 'cannot be cancelled: it has already ended'],
  ['jobs retry', 'WRONG_STATE', 7, 'cannot be retried: its state must be failed, cancelled or expired'],
  ['jobs delete', 'WRONG_STATE', 7, 'cannot be deleted before it has ended'],
  ['jobs delete', 'NOT_FOUND', 3, 'not found'],
  ['schedules delete', 'NOT_FOUND', 3, 'not found'],
] as const)('gearmesh %s prints the message of %s', async (words, reason, code, text) => {
  const reject = () => Promise.reject(new GearmeshError(reason, { message: `${JOB_ID} ${text}` }));
  Object.assign(fixture.node.answers, {
    cancelJob: reject,
    retryJob: reject,
    deleteJob: reject,
    deleteSchedule: reject,
  });
  const done = await gearmesh([...words.split(' '), JOB_ID, ...at()]);
  expect(done).toMatchObject({ code, err: expect.stringContaining(`${JOB_ID} ${text}`) });
});

describe('gearmesh submit', () => {
  test.each(['--background', '--wait'])(
    '%s does not advise repeating an id that is too old',
    async (flag) => {
      fixture.node.submitAnswer = () => Promise.reject(new GearmeshError('ID_TOO_OLD'));
      const { code, err } = await gearmesh(['submit', 'f', 'x', flag, '--id', JOB_ID, ...at()]);
      expect(code).toBe(9);
      expect(err).toContain('submit without --id');
      expect(err).not.toContain('repeat with');
    },
  );

  test('reports that it created no job if the unique key is in use', async () => {
    fixture.node.submitAnswer = async () => [
      { jobId: JOB_ID, seq: 1, disposition: 'coalesced', state: 'running', revision: 1, error: null },
    ];
    const done = await gearmesh(['submit', 'f', 'x', '--unique', 'k', ...at()]);
    expect(done).toEqual({ code: 0, out: `${JOB_ID}\n`, err: expect.stringContaining('no new job') });
  });

  test('names the flags --delay and --at if both are given', async () => {
    const done = await gearmesh([
      'submit',
      'f',
      'x',
      '--delay',
      '1h',
      '--at',
      '2030-01-31T12:00:00Z',
      ...at(),
    ]);
    expect(done).toMatchObject({ code: 2, err: expect.stringContaining('--delay and --at') });
  });
});

describe('a submission without a response', () => {
  test.each([
    ['in the background', ['submit', 'f', 'x']],
    ['with --wait', ['submit', 'f', 'x', '--wait']],
  ])('%s ends with exit code 9 and the id for repeating it', async (_, args) => {
    const ids: string[] = [];
    const answer = fixture.node.submitAnswer;
    fixture.node.submitAnswer = async (specs) => {
      ids.push(...specs.map((spec) => spec.id));
      return new Promise(() => {});
    };
    const late = await gearmesh([...args, ...at(), '--timeout', '1s']);
    expect(late).toMatchObject({ code: 9, out: '' });
    expect(ids).toHaveLength(1);
    expect(late.err).toContain(`repeat with --id ${ids[0]}`);

    fixture.node.submitAnswer = answer;
    const again = await gearmesh(['submit', 'f', 'x', ...at(), '--id', ids[0]!]);
    expect(again).toMatchObject({ code: 0, out: `${ids[0]}\n` });
  });

  test('that is stopped has exit code 130 and also prints the id', async () => {
    const stop = new AbortController();
    let id = '';
    fixture.node.submitAnswer = async ([spec]) => {
      id = spec!.id;
      stop.abort();
      return new Promise(() => {});
    };
    const done = await gearmesh(['submit', 'f', 'x', ...at()], { signal: stop.signal });
    expect(done.code).toBe(130);
    expect(done.err).toContain(`repeat with --id ${id}`);
  });
});

/** Returns a ULID with the present time. */
function ulid(): string {
  const digits = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  let [time, text] = [Date.now(), ''];
  for (let i = 0; i < 10; i++, time = Math.floor(time / 32)) text = digits[time % 32]! + text;
  return `${text}0000000000000000`;
}
