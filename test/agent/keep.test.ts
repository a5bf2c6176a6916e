/** Goal: programs that stay are kept running and are replaced without a failed job. A reload applies all changes or none. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Fixture } from './fixture.js';
import { eventually, Host, isAlive, lacks, ONCE, sh } from './host.js';

/** Runs each payload as a script, in which `say` answers the job. */
const LOOP = `say() { printf 'done %s\\n%s' \${#1} "$1" >&3; }
echo ready >&3
while read -r job; do size=\${job#*:}; eval "$(head -c \${size%%,*})"; done`;
/** Only the line `ready` makes a copy ready. */
const KEEP = { 'ready-after': '10m' };

describe.skipIf(lacks())('keep and reload (tested only as root)', () => {
  const at = new Fixture();
  let host: Host;
  let entries: Record<string, object>;
  const pidOf = (name: string): Promise<string> => at.text(name, 'say $$');

  beforeAll(async () => {
    host = new Host(at.cluster.endpoints);
    entries = {
      loop: sh(LOOP, { keep: KEEP }),
      twice: sh(LOOP, { keep: { ...KEEP, jobs: 2 } }),
      aged: sh(LOOP, { keep: { ...KEEP, age: '2s' } }),
      timed: sh(LOOP, { keep: KEEP, timeout: '100ms' }),
      hasty: sh('echo ready >&3; while read -r job; do echo reject NO >&3; done', { keep: KEEP }),
      app: { run: ['/bin/sh', host.write('app', `V=1\n${LOOP}`)], as: 'bin', keep: KEEP, 'at-once': 2 },
    };
    await host.configure(entries).start();
  });
  afterAll(() => host.remove());

  it('runs jobs in one process, whose standard output is only a log', async () => {
    const pid = await pidOf('loop');
    const script = 'echo noise; say "$job"';
    const line = await at.text('loop', script, {
      metadata: { a: 'b\nc' },
      contentType: 'text/x-sh',
      key: 'k',
    });
    expect(JSON.parse(line)).toEqual({
      ...{ size: script.length, type: 'text/x-sh', function: 'loop', namespace: 'default', attempt: 1 },
      ...{
        id: expect.any(String),
        token: expect.any(Number),
        key: 'k',
        nominal_at: '',
        metadata: { a: 'b\nc' },
      },
    });
    expect(await at.failure('loop', 'echo fail A b >&3')).toMatchObject({
      errorCode: 'A',
      errorMessage: 'b',
      attempt: 2,
    });
    expect(await at.failure('loop', 'echo reject A b >&3')).toMatchObject({ errorCode: 'A', attempt: 1 });
    expect(await at.text('loop', 'echo done >&3')).toBe('');
    expect(await pidOf('loop')).toBe(pid);
  });

  it('gives each job its own group and inputs, and replaces a program that leaves them unread', async () => {
    const pid = await pidOf('loop');
    const { id: groupId } = await at.client.groups.create({ keep: true });
    const first = await at.client.run('loop', 'say "$job"', { groupId }).result;
    expect(await first.json()).toMatchObject({ group_id: groupId });
    const script = 'echo inputs >&3; say "$(head -n 1 <&3)"';
    const after = first.jobId;
    expect(JSON.parse(await at.text('loop', script, { after }))).toMatchObject([
      { job_id: after, step: 'loop' },
    ]);
    expect(await at.text('loop', script)).toBe('[]');
    expect(await pidOf('loop')).toBe(pid);
    await at.text('loop', "printf 'inputs\\ndone\\n' >&3", { after });
    expect(await pidOf('loop')).not.toBe(pid);
  });

  it('gives each job its own log, checkpoint and snoozes', async () => {
    const runs = Array.from({ length: 20 }, (_, n) => {
      const script = `case $job in *snoozes*) echo out ${n}; printf 'err ${n}' >&2; say "$job";;
        *) printf 'checkpoint row ${n}\\nsnooze 0s\\n' >&3;; esac`;
      return at.client.run('loop', script, { ...ONCE, resultRetentionMs: 60_000 });
    });
    for (const [n, run] of runs.entries()) {
      const facts = await (await run.result).json();
      expect(facts).toMatchObject({ attempt: 1, snoozes: 1, checkpoint: `row ${n}` });
      const { log } = await at.client.get(run.jobId, { view: 'full' });
      expect(log).toBeOneOf([`out ${n}\nerr ${n}\n`, `err ${n}out ${n}\n`]);
    }
  });

  it('replaces a copy after a number of jobs, and at an age', async () => {
    const pids = await Promise.all(Array.from({ length: 6 }, () => pidOf('twice')));
    expect(new Set(pids).size).toBe(3);
    const old = await pidOf('aged');
    await eventually(() => ![old, ...pids].some(isAlive));
    expect(await pidOf('aged')).not.toBe(old);
  });

  it.each([
    ['exit 9', 'EXIT_9'],
    ['printf "done 9\\nhalf" >&3; exit 0', 'EXIT_0'],
    ['echo done soon >&3', 'BAD_ANSWER'],
  ])('fails only the job that runs "%s"', async (script, errorCode) => {
    const pid = await pidOf('loop');
    expect(await at.failure('loop', script)).toMatchObject({ errorCode, attempt: 2 });
    expect(await pidOf('loop')).not.toBe(pid);
  });

  it('replaces the program of a cancelled job', async () => {
    const { jobId } = await at.client.submit('loop', 'echo $$ >busy; exec sleep 300');
    const [pid] = await host.lines('busy');
    await at.client.cancel(jobId);
    await pidOf('loop');
    expect(isAlive(pid!)).toBe(false);
  });

  it('replaces the program of a job that exceeds its timeout', async () => {
    expect(await at.failure('timed', 'exec sleep 300')).toMatchObject({ errorCode: 'TIMEOUT', attempt: 2 });
    await eventually(async () => (await host.function('timed')).restarts === 2);
  });

  it('loses no attempt if a program exits between two jobs', async () => {
    const results = await Promise.all([1, 2, 3].map((n) => at.text('loop', `say ${n}; sleep 0.1; exit`)));
    expect(results).toEqual(['1', '2', '3']);
  });

  it('replaces a program that answers before it has read a large payload', async () => {
    expect(await at.failure('hasty', Buffer.alloc(2 << 20, 'x'), ONCE)).toMatchObject({ errorCode: 'NO' });
    await eventually(async () => (await host.function('hasty')).restarts === 1);
  });

  it('rule: new copies before old ones - a broken release leaves the old copies at work', async () => {
    host.write('app', 'echo syntax error >&2; exit 255');
    expect(await host.cli('reload', 'app')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('exit code 255: syntax error'),
    });
    expect((await host.status()).reload_problems).toHaveLength(1);
    const long = at.text('app', 'echo $$ >long; until [ -e finish ]; do sleep 0.02; done; say $V');
    const [old] = await host.lines('long');

    host.write('app', `V=2; echo >>new; until [ -e go ]; do sleep 0.02; done\n${LOOP}`);
    const reloading = host.reload('app');
    await host.lines('new', 2);
    expect(await at.text('app', 'say $V')).toBe('1');
    host.write('shared/go', '');
    expect(await reloading).toBe('');
    expect(await at.text('app', 'say $V')).toBe('2');
    host.write('shared/finish', '');
    expect(await long).toBe('1');
    await eventually(() => !isAlive(old!));
    expect((await host.status()).reload_problems).toEqual([]);
  });

  it('fails no attempt during reloads under load', async () => {
    let isLoading = true;
    const pids = new Set<string>();
    const load = Promise.all(
      [1, 2, 3, 4].map(async () => {
        while (isLoading) pids.add(await pidOf('app'));
      }),
    );
    for (let round = 0; round < 4; round++) expect(await host.reload()).toBe('');
    isLoading = false;
    await load;
    expect(pids.size).toBeGreaterThan(2);
    expect(await host.function('app')).toMatchObject({ failed: 0, lost: 0, processes: 2 });
  });

  it('adds and removes functions on SIGHUP, and changes nothing after an error', async () => {
    const pid = await pidOf('twice');
    const { twice: _, ...others } = entries;
    const added = sh('echo >>added; until [ $(wc -l <added) = 8 ]; do sleep 0.1; done; id -un', {
      'at-once': 8,
    });
    expect(await host.configure({ ...others, added, bad: sh('', { as: 'no-such-user' }) }).reload()).toMatch(
      /agent.yaml:\d+: functions.bad.as/,
    );
    expect(await host.configure({ added }, { namespace: 'other' }).reload()).toContain(
      'namespace: a reload cannot change',
    );
    expect(await host.configure({ added: { run: ['/no/such'], as: 'bin' } }).reload()).toContain(
      'cannot execute /no/such',
    );
    expect(await host.reload('added')).toContain('no function or program "added"');
    expect(isAlive(pid)).toBe(true);

    host.configure({ ...others, added }).signal('SIGHUP');
    expect(await Promise.all(Array.from({ length: 8 }, () => at.text('added')))).toEqual(
      Array(8).fill('daemon\n'),
    );
    await eventually(() => !isAlive(pid));
    expect(await host.function('twice')).toBeUndefined();
    expect((await host.status()).restarts).toBe(0);
  });

  it.concurrent('gives no further job to a program that crashes after ready-after, before it reads', async ({
    onTestFinished,
  }) => {
    // The first copy ends when its job has arrived. The others end at a lower age than the first, but after ready-after.
    const script = `[ -e first ] && { sleep 0.2; exit 7; }
touch first; sleep 3; until read -t 0; do sleep 0.02; done; exit 7`;
    const late = { run: ['/bin/bash', '-c', script], as: 'bin', keep: { 'ready-after': '20ms' } };
    for (let count = 0; count < 3; count++) await at.client.submit('late', 'x', ONCE);
    const other = await at.host(onTestFinished).configure({ late }).start();
    await eventually(async () => (await other.function('late')).restarts >= 3);
    expect(await other.function('late')).toMatchObject({ state: 'crashing', failed: 1 });
  });

  it.concurrent('gives no job to a program that keeps crashing, and starts it until it works', async ({
    onTestFinished,
  }) => {
    const result = at.text('fragile', 'say fine');
    const other = await at
      .host(onTestFinished)
      .configure({ fragile: sh(`[ -e repaired ] || { echo no database; exit 7; }\n${LOOP}`, { keep: KEEP }) })
      .start();
    await eventually(async () => (await other.function('fragile')).state === 'crashing');
    expect((await other.function('fragile')).problem).toBe('exit code 7: no database');
    other.write('shared/repaired', '');
    expect(await result).toBe('fine');
  });
});
