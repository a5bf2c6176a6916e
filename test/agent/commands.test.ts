/** Goal: a command runs with exactly the rights that its entry names, and each way to end has the documented effect. */

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { CliProcess } from '../support/cli.js';
import { freePorts } from '../support/ports.js';
import { metricComplaints, whyNoPromtool } from '../support/promtool.js';
import { ROOT } from '../support/root.js';
import { Fixture } from './fixture.js';
import { eventually, Host, isAlive, lacks, ONCE, procFile, sh, statusFields } from './host.js';

const USERS = ['nobody', 'daemon', 'bin'];
const NONE = '0000000000000000';
const MIB = 1 << 20;
/** Runs the payload as a script. */
const EVAL = 'eval "$(cat)"';
const ODD = ' a\n+b\n.\n$(id) `id` \\ "\' ü\n';
const id = (flag: string, user: string): string =>
  execFileSync('id', [flag, user], { encoding: 'utf8' }).trim();
const fourTimes = (value: string): string => Array(4).fill(value).join(' ');

describe.skipIf(lacks())('commands (tested only as root)', () => {
  const at = new Fixture({ flags: ['--limits-blob-bytes-max', '160MiB'] });
  let host: Host;
  let metrics: string;

  beforeAll(async () => {
    host = new Host(at.cluster.endpoints);
    metrics = `127.0.0.1:${(await freePorts(1))[0]}`;
    mkdirSync(join(host.folder, 'private'), 0o700);
    const print = (pattern: string): object => ({
      run: ['/usr/bin/printf', '[%s]', '{v}', '{{v}}'],
      as: 'bin',
      parameters: { v: pattern },
    });
    host.configure(
      {
        ...Object.fromEntries([...USERS, 'root'].map((as) => [as, sh(EVAL, { as })])),
        homeless: sh('pwd', { as: 'nobody', directory: undefined }),
        wide: sh(EVAL, { groups: ['bin'], umask: '077', 'new-privileges': true }),
        limited: sh(EVAL, {
          limits: { 'open-files': 64, 'file-size': '1M', memory: '64M', processes: 500, nice: 7, io: 'idle' },
        }),
        exits: sh(EVAL, { exits: { 3: 'fail', 4: 'retry 10m', 5: 'succeed', 6: 'release', 65: 'retry' } }),
        timed: sh(EVAL, { timeout: '200ms', 'kill-after': '100ms' }),
        patient: sh(EVAL, { 'kill-after': '10m' }),
        env: {
          run: ['/usr/bin/env', '-0'],
          as: 'daemon',
          environment: { ODD, B: 'entry', GEARMESH_JOB_ID: 'forged' },
          'environment-file': host.write('env', '\ufeff# secret\r\nexport A="x y"\r\nB=file\r\n', 0o600),
        },
        loader: {
          run: ['/bin/true'],
          as: 'bin',
          environment: { LD_DEBUG: 'files', LD_DEBUG_OUTPUT: `${host.shared}/loader` },
        },
        private: sh('ls', { directory: join(host.folder, 'private') }),
        missing: { run: [join(host.folder, 'missing')], as: 'bin' },
        scriptless: { run: ['/bin/sh', host.write('script-of-root', '', 0o600)], as: 'bin' },
        crlf: { run: [host.write('crlf', '#!/bin/sh\r\necho\r\n', 0o755)], as: 'bin' },
        cat: { run: ['/bin/cat'], as: 'bin', 'at-once': 4 },
        deaf: sh('echo heard nothing'),
        any: print('[^]*'),
        signed: print('-?[0-9]+|x'),
        slow: print('(a+)+'),
      },
      { 'listen-metrics': metrics, user: 'www-data' },
    );
    host.environment = { SECRET_OF_LAUNCHER: 'x' };
    host.program = ['/bin/bash', '-c', 'exec "$@" 40<agent.yaml', '-', ...host.program];
    await host.start();
  });
  afterAll(() => host.remove());

  /** Submits a job that the host must release. Returns the reason of the pause. */
  async function pauseBy(name: string, payload = ''): Promise<string> {
    const { jobId } = await at.client.submit(name, payload, ONCE);
    let problem = '';
    await eventually(async () => {
      ({ problem } = await host.function(name));
      return problem !== '' && (await at.client.get(jobId)).state === 'queued';
    });
    await at.client.cancel(jobId);
    return problem;
  }

  it.each(USERS)('runs as %s, with its groups and without privileges', async (user) => {
    const metadata = { as: 'root', user: 'root', run: '/usr/bin/id' };
    const status = statusFields(await at.text(user, 'exec cat /proc/self/status', { metadata }));
    expect(status).toMatchObject({
      ...{ Uid: fourTimes(id('-u', user)), Gid: fourTimes(id('-g', user)), NoNewPrivs: '1', Umask: '0022' },
      ...{ CapInh: NONE, CapPrm: NONE, CapEff: NONE, CapBnd: NONE, CapAmb: NONE, SigBlk: NONE },
    });
    expect(statusFields(await at.text(user, 'cat /proc/$PPID/status'))).toMatchObject({
      ...{ Uid: status.Uid, CapBnd: NONE, NoNewPrivs: '1' },
      PPid: String(host.pid),
    });
    expect(status.Groups!.split(' ').sort()).toEqual(id('-G', user).split(' ').sort());
    expect(await at.text(user, 'stat -c "%U %a" "$TMPDIR"; ls /proc/$$/fd; :')).toBe(
      `${user} 700\n0\n1\n2\n3\n`,
    );
  });

  it('grants further rights only where the entry names them', async () => {
    const wide = statusFields(await at.text('wide', 'cat /proc/self/status'));
    const own = statusFields(procFile('self', 'status'));
    expect(wide).toMatchObject({
      Umask: '0077',
      NoNewPrivs: own.NoNewPrivs,
      CapBnd: own.CapBnd,
      CapEff: NONE,
    });
    expect(wide.Groups!.split(' ')).toContain(id('-g', 'bin'));
    expect(statusFields(await at.text('root', 'cat /proc/self/status'))).toMatchObject({
      Uid: '0 0 0 0',
      CapEff: own.CapEff,
    });
    expect(await at.text('homeless')).toBe('/\n');
  });

  it('uses the network only in a process without privileges', async () => {
    const agent = (await host.status()).agent_pid;
    for (const thread of readdirSync(`/proc/${agent}/task`)) {
      expect(statusFields(procFile(thread, 'status'))).toMatchObject({
        ...{ Uid: fourTimes(id('-u', 'www-data')), Gid: fourTimes(id('-g', 'www-data')), Groups: '' },
        ...{ CapPrm: NONE, CapEff: NONE, NoNewPrivs: '1' },
      });
    }
    const inodes = readdirSync(`/proc/${host.pid}/fd`).flatMap(
      (fd) => /^socket:\[(\d+)/.exec(readlinkSync(`/proc/${host.pid}/fd/${fd}`))?.[1] ?? [],
    );
    const network = ['tcp', 'tcp6', 'udp'].flatMap((kind) =>
      procFile('self', `net/${kind}`)
        .split('\n')
        .map((line) => line.trim().split(/ +/)[9]),
    );
    expect(inodes.filter((inode) => network.includes(inode))).toEqual([]);
    for (const name of ['control', 'session']) {
      const { uid, mode } = statSync(join(host.runtime, name));
      expect([uid, mode & 0o077]).toEqual([0, 0]);
    }
  });

  it('passes exactly the documented variables, unchanged', async () => {
    const result = await at.client.run('env', '', { key: '$(id) "k"' }).result;
    const entries = (await result.text())
      .split('\0')
      .slice(0, -1)
      .map((entry) => entry.split(/=(.*)/s));
    expect(Object.fromEntries(entries.filter(([name]) => name !== 'SHLVL' && name !== '_'))).toEqual({
      ...{ A: 'x y', B: 'entry', ODD, USER: 'daemon', LOGNAME: 'daemon', LANG: 'C.UTF-8', PWD: host.shared },
      HOME: execFileSync('sh', ['-c', 'printf %s ~daemon'], { encoding: 'utf8' }),
      SHELL: expect.stringMatching(/^\//),
      PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      TMPDIR: expect.stringContaining(host.runtime),
      ...{
        GEARMESH_JOB_ID: result.jobId,
        GEARMESH_FUNCTION: 'env',
        GEARMESH_NAMESPACE: 'default',
        GEARMESH_ATTEMPT: '1',
      },
      ...{
        GEARMESH_KEY: '$(id) "k"',
        GEARMESH_NOMINAL_AT: '',
        GEARMESH_CHECKPOINT: '',
        GEARMESH_GROUP_ID: '',
        GEARMESH_SNOOZES: '0',
      },
      GEARMESH_LEASE_TOKEN: expect.stringMatching(/^\d+$/),
      GEARMESH_RUN: expect.stringMatching(/^run-/),
    });
  });

  it.each(['bin', 'by-work'])('passes the key and the nominal time of a scheduled job: %s', async (name) => {
    if (name === 'by-work') {
      const work = new CliProcess(['work', name, '--endpoint', at.cluster.endpoints[0]!, '--', 'sh']);
      onTestFinished(async () => void (await work.stop()));
    }
    const script = `echo "$GEARMESH_KEY $GEARMESH_NOMINAL_AT" >>${host.shared}/nominal-${name}`;
    const { scheduleId } = await at.client.schedules.create({ cron: '* * * * * *' }, name, script, {
      key: 'shop',
    });
    const [line] = await host.lines(`nominal-${name}`);
    await at.client.schedules.delete(scheduleId);
    expect(line).toMatch(/^shop \d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.000Z$/);
  });

  it('enforces limits', async () => {
    const text = await at.text('limited', 'nice; ionice; cat /proc/self/limits');
    expect(text).toMatch(
      new RegExp(`^${Math.min(19, getPriority() + 7)}\nidle\n.*processes +500 +500.*open files +64 +64`, 's'),
    );
    expect(await at.failure('limited', 'exec head -c 2M /dev/zero >"$TMPDIR/f"')).toMatchObject({
      errorCode: 'SIGXFSZ',
    });
    expect(
      (await at.failure('limited', 'dd if=/dev/zero of=/dev/null bs=100M count=1')).errorMessage,
    ).toMatch(/memory/);
  });

  it.each([
    ['daemon', 'echo why >&2; exit 65', 'EXIT_65', 1, 'why'],
    ['daemon', 'exit 75', 'EXIT_75', 2, 'exit code 75'],
    ['daemon', 'kill -KILL $$', 'SIGKILL', 2, 'ended by SIGKILL'],
    ['daemon', 'echo fail SMTP_DOWN no answer >&3', 'SMTP_DOWN', 2, 'no answer'],
    ['daemon', 'echo fail BAD x >&3; exit 65', 'BAD', 1, 'x'],
    ['daemon', 'echo other line >&3; printf "reject BAD" >&3', 'BAD', 1, 'other line'],
    ['daemon', 'head -c 9M /dev/zero | tr "\\0" x >&2; exit 65', 'EXIT_65', 1, 'x'.repeat(4_096)],
    [
      'daemon',
      'exec cat /dev/zero',
      'PAYLOAD_TOO_LARGE',
      1,
      expect.stringContaining('limits.blob-bytes-max'),
    ],
    ['exits', 'exit 3', 'EXIT_3', 1, 'exit code 3'],
    ['exits', 'exit 65', 'EXIT_65', 2, 'exit code 65'],
    ['timed', 'trap "" TERM; sleep 300', 'TIMEOUT', 2, 'the command exceeded its timeout of 200 ms'],
  ])('%s: %s fails with %s after %i attempts', async (name, script, errorCode, attempt, errorMessage) => {
    expect(await at.failure(name, script)).toMatchObject({ errorCode, attempt, errorMessage });
  });

  it.each([
    ['kill -32 $$', 'EXIT_160'],
    ['exec env --default-signal sh -c "kill -40 \\$\\$"', 'EXIT_168'],
    ['kill -40 0', 'EXIT_160'],
  ])('fails if a real-time signal cuts a result short: %s', async (script, errorCode) => {
    expect(await at.failure('daemon', `printf first; ${script}`)).toMatchObject({ errorCode });
  });

  it('succeeds only after the background processes have ended', async () => {
    const late = '(sleep 0.3; echo child; setsid sh -c "sleep 0.3; echo daemon" &) & echo parent';
    expect(await at.text('daemon', late)).toBe('parent\nchild\ndaemon\n');
    expect(await at.text('daemon', 'trap "" TERM; kill 0; echo survived')).toBe('survived\n');
    expect(await at.failure('timed', 'sleep 300 &')).toMatchObject({ errorCode: 'TIMEOUT' });
  });

  it.each(['bin', 'logs-by-work'])('stores standard error as the log, and no stack: %s', async (name) => {
    if (name !== 'bin') {
      const work = new CliProcess(['work', name, '--endpoint', at.cluster.endpoints[0]!, '--', 'sh']);
      onTestFinished(async () => void (await work.stop()));
    }
    const script = `printf '%%s 1\\n\\nüber ' >&2; head -c 600000 /dev/zero; printf "$GEARMESH_ATTEMPT" >&2
      [ "$GEARMESH_ATTEMPT" = 2 ]`;
    const retry = { maxAttempts: 2, initialBackoffMs: 1 };
    const { jobId } = await at.client.run(name, script, { retry, resultRetentionMs: 60_000 }).result;
    expect((await at.client.get(jobId, { view: 'full' })).attempts).toMatchObject([
      { log: '%s 1\n\nüber 1\n', error: { code: 'EXIT_1', message: '%s 1\n\nüber 1', stack: '' } },
      { log: '%s 1\n\nüber 2\n' },
    ]);
  });

  it('snoozes without using an attempt, and passes the last complete checkpoint on', async () => {
    const script = `[ "$GEARMESH_SNOOZES" = 2 ] && exec echo "$GEARMESH_CHECKPOINT"
      printf 'checkpoint old\\ncheckpoint %s+$(id)\\nsnooze 1ms\\ncheckpoint cut' "$GEARMESH_CHECKPOINT" >&3`;
    expect(await at.text('bin', script)).toBe('+$(id)+$(id)\n');
    expect(await at.failure('bin', 'echo snooze soon >&3')).toMatchObject({
      errorCode: 'BAD_SNOOZE',
      attempt: 2,
    });
    expect(await at.failure('bin', `printf 'checkpoint %09000d\\n' 1 >&3; sleep 600`)).toMatchObject({
      errorCode: 'PAYLOAD_TOO_LARGE',
      attempt: 1,
    });
  });

  it('reads its inputs, and is ended if one cannot be read', async () => {
    const { id: groupId } = await at.client.groups.create({ keep: true });
    await at.text('bin', 'head -c 2000000 /dev/zero', { groupId });
    await at.text('bin', 'printf %s "$GEARMESH_GROUP_ID"', { groupId });
    await at.client.groups.close(groupId);
    const script = readFileSync(join(ROOT, 'examples/agent/join.sh'), 'utf8');
    const joined = await at.text('bin', script, { after: { groupId } });
    expect([joined.length, joined.slice(2_000_000)]).toEqual([2_000_026, groupId]);
    const foreign = 'echo "input $GEARMESH_JOB_ID" >&3; head -c 1 <&3';
    expect(await at.failure('bin', foreign)).toMatchObject({ errorCode: 'NOT_FOUND', attempt: 2 });
  });

  it('succeeds, delays and releases as configured', async () => {
    expect(await at.text('exits', 'echo fine; exit 5')).toBe('fine\n');
    for (const script of ['exit 4', 'echo retry 10m >&3']) {
      const { jobId } = await at.client.submit('exits', script, { retry: { maxAttempts: 2 } });
      await eventually(async () => (await at.client.get(jobId)).state === 'scheduled');
      const { dueAt, createdAt } = await at.client.get(jobId);
      expect(Number(dueAt) - Number(createdAt)).toBeGreaterThan(500_000);
    }
    expect(await pauseBy('exits', 'exit 6')).toContain('exit code 6');
  });

  it('forwards progress, data, the content type and the log', async () => {
    const wait = 'until [ -e seen ]; do sleep 0.02; done';
    const run = at.client.run(
      'daemon',
      `printf 'progress 3 10 half way\\ndata 3\\na\\nb' >&3; ${wait}; echo type text/csv >&3; printf 'a\\033b' >&2`,
    );
    const seen = new Set<string>();
    for await (const event of run) {
      if (event.type === 'progress') seen.add(`${event.numerator}/${event.denominator} ${event.message}`);
      if (event.type === 'data') seen.add(Buffer.from(event.chunk).toString());
      if (seen.size === 2) host.write('shared/seen', '');
    }
    expect(seen).toEqual(new Set(['3/10 half way', 'a\nb']));
    expect((await run.result).contentType).toBe('text/csv');
    await eventually(() => host.log.includes(`daemon ${run.jobId}| a b\n`));
  });

  it('lets the children of a cancelled command handle SIGTERM', async () => {
    const child =
      'trap "sleep 0.2; echo tidy >>cancel; exit" TERM; echo $$ >cancel; while :; do sleep 0.05; done';
    const { jobId } = await at.client.submit('daemon', `sh -c '${child}'; :`);
    const [pid] = await host.lines('cancel');
    await at.client.cancel(jobId, { graceMs: 60_000 });
    await eventually(async () => (await at.client.get(jobId)).state === 'cancelled');
    expect(readFileSync(join(host.shared, 'cancel'), 'utf8')).toContain('tidy');
    expect(isAlive(pid!)).toBe(false);
  });

  it('streams 150 MiB in both directions, past root and without holding them in memory', {
    tags: 'long',
  }, async () => {
    const agent = (await host.status()).agent_pid;
    const peak = (): number => Number.parseInt(statusFields(procFile(agent, 'status')).VmHWM!, 10) * 1_024;
    const readByRoot = (): number =>
      Number(statusFields(procFile(host.pid, `task/${host.pid}/io`)).rchar ?? 0);
    const before = { peak: peak(), read: readByRoot() };
    const payload = Buffer.alloc(150 * MIB, randomBytes(MIB + 1));
    const hash = createHash('sha1');
    for await (const chunk of (await at.client.run('cat', payload, ONCE).result).stream()) hash.update(chunk);
    expect(hash.digest('hex')).toBe(createHash('sha1').update(payload).digest('hex'));
    expect(peak() - before.peak).toBeLessThan(120 * MIB);
    expect(readByRoot() - before.read).toBeLessThan(5 * MIB);
    expect(await at.text('deaf', Buffer.alloc(3 * MIB))).toBe('heard nothing\n');
  });

  it('keeps concurrent jobs apart, and keeps no descriptor of them', async () => {
    const pids = [host.pid, (await host.status()).agent_pid];
    const open = (): number => pids.flatMap((pid) => readdirSync(`/proc/${pid}/fd`)).length;
    const before = open();
    const payloads = Array.from({ length: 100 }, (_, i) => `${i} `.repeat(i));
    expect(await Promise.all(payloads.map((payload) => at.text('cat', payload)))).toEqual(payloads);
    await eventually(() => open() <= before);
  });

  it('passes a parameter as one argument, and rejects other values', async () => {
    expect(await at.text('any', '', { metadata: { v: `${ODD} $& {v}` } })).toBe(`[${ODD} $& {v}][{v}]`);
    for (const metadata of [{ v: '1x' }, { v: '1\n' }, { v: '' }, undefined]) {
      expect(await at.failure('signed', '', { metadata })).toMatchObject({
        errorCode: 'BAD_PARAMETER',
        attempt: 1,
      });
    }
    expect(
      (await at.failure('slow', '', { ...ONCE, metadata: { v: `${'a'.repeat(60)}!` } })).errorMessage,
    ).toContain('takes too long');
  });

  it('rule: leading dash - a parameter begins with "-" only if its pattern does', async () => {
    expect((await at.failure('any', '', { metadata: { v: '-write' } })).errorMessage).toContain(
      'must not begin with "-"',
    );
    expect(await at.text('signed', '', { metadata: { v: '-5' } })).toBe('[-5][{v}]');
  });

  it("rule: environment after the privilege drop - no loader sees the job's variables as root", async () => {
    await at.text('loader');
    const traces = readdirSync(host.shared)
      .filter((name) => name.startsWith('loader.'))
      .map((name) => join(host.shared, name));
    expect(traces.map((path) => String(statSync(path).uid))).toEqual([id('-u', 'bin')]);
    // Only the `setpriv` after the shell, which has no privileges, has seen the variables.
    expect(readFileSync(traces[0]!, 'utf8').match(/(?<=transferring control: .*)[^/\n]+$/gm)).toEqual([
      'setpriv',
      'true',
    ]);
  });

  it('rule: temporary folder emptied as its user - files that the user cannot delete stay', async () => {
    const own = await at.text(
      'daemon',
      `cd "$TMPDIR"; mkdir -p a/b; touch a/b/c; ln -s ${host.folder} l; chmod 0 a/b a .; printf %s "$TMPDIR"`,
    );
    expect([existsSync(own), existsSync(host.file)]).toEqual([false, true]);
    const done = at.text(
      'daemon',
      'touch "$TMPDIR/own"; echo "$TMPDIR" >tmp; until [ -e "$TMPDIR/root/file" ]; do sleep 0.02; done',
    );
    const [folder] = await host.lines('tmp');
    mkdirSync(`${folder}/root`, 0o755);
    writeFileSync(`${folder}/root/file`, '');
    await done;
    expect(readdirSync(folder!, { recursive: true })).toEqual(['root', 'root/file']);
    rmSync(folder!, { recursive: true });
  });

  it('pauses a function whose interpreter cannot read its script', async () => {
    expect(await pauseBy('scriptless')).toContain(`as bin: cannot read the script ${host.folder}/`);
  });

  it('rule: directory entered as the user - a folder of root is not entered', async () => {
    expect(await pauseBy('private')).toContain('as daemon: cannot enter the directory');
  });

  it.concurrent('rule: broken host releases and pauses - the jobs lose no attempt, and run after the repair', async () => {
    const results = Promise.all(Array.from({ length: 10 }, () => at.text('missing')));
    await eventually(async () => (await host.function('missing')).released > 0);
    const { released, pauses, failed } = await host.function('missing');
    expect(failed).toBe(0);
    expect(released).toBeLessThanOrEqual(2 * pauses);
    expect(await at.text('cat', 'others continue')).toBe('others continue');
    host.write('missing', '#!/bin/sh\nprintf $GEARMESH_ATTEMPT', 0o755);
    expect(new Set(await results)).toEqual(new Set(['1']));
  });

  it.concurrent('rule: exit code checked before it is attributed - 127 of a script fails the job, 127 of the start pauses', async () => {
    expect(await at.failure('daemon', 'no-such-tool')).toMatchObject({ errorCode: 'EXIT_127', attempt: 2 });
    expect((await host.function('daemon')).pauses).toBe(0);
    expect(await pauseBy('crlf')).toMatch(/interpreter .*Unix line ends/);
  });

  it.concurrent('rule: exit then kill then read - a job fails although its command leaves processes with its pipes', async () => {
    for (const pause of [':', ':', ':', 'sleep 1.1']) {
      const { errorMessage } = await at.failure(
        'daemon',
        `sleep 300 & echo $!; env -i sleep 300 & echo $!; (setsid sleep 300 & echo $!); ${pause}; exit 65`,
      );
      expect(errorMessage.trim().split('\n').map(isAlive)).toEqual([false, false, false]);
    }
    // Without a cgroup, the launcher cannot find a process that has left its parent, its session and its environment.
    const hidden = await at.text(
      'daemon',
      `env -i setsid sh -c 'echo $$ >hidden; exec sleep 300' & until [ -s hidden ]; do sleep 0.02; done; cat hidden`,
    );
    expect(hidden).toMatch(/^\d+\n$/);
    process.kill(Number(hidden), 'SIGKILL');
  });

  it.concurrent('rule: credit after the process - the next job waits for a process that has lost its lease', async () => {
    const { jobId } = await at.client.submit('patient', 'trap "" TERM; echo $$ >stubborn; exec sleep 300');
    const [pid] = await host.lines('stubborn');
    // The killed process is an orphan, and stays a zombie until process 1 reaps it.
    const next = at.text('patient', `grep -sE '^State:.[^ZX]' /proc/${pid}/status || echo alone`);
    await at.client.cancel(jobId, { graceMs: 1 });
    expect(await next).toBe('alone\n');
  });

  it.concurrent('fails the attempt, and returns no part of the result, if it cannot store a large result', async ({
    onTestFinished,
  }) => {
    const other = at.host(onTestFinished).configure({ unstored: sh('head -c 2M /dev/zero') });
    other.environment = { TMPDIR: join(other.folder, 'missing') };
    await other.start();
    expect(await at.failure('unstored')).toMatchObject({ errorCode: 'RESULT_NOT_STORED', attempt: 2 });
  });

  it('stops when the shell ends through which npm has started it', async () => {
    const other = at.host().configure({ unused: sh('cat') });
    other.program = ['/bin/sh', '-c', '"$@"; :', '-', ...other.program];
    other.environment = { npm_lifecycle_script: 'gearmesh' };
    const { launcher_pid } = await (await other.start()).status();
    onTestFinished(() => void (isAlive(launcher_pid) && process.kill(launcher_pid)));
    other.signal('SIGTERM');
    await eventually(() => !isAlive(launcher_pid));
    expect(other.log).toContain('running jobs may finish first');
  });

  it('shows its state as text, as JSON and as metrics', async () => {
    await at.text('cat');
    const [text, json] = await Promise.all([
      host.cli('status'),
      host.cli('status', '--json', '--runtime-dir', host.runtime),
    ]);
    expect(text.stdout).toMatch(/connected, node n1\n.*\ncat +bin +ready +0 +4/s);
    const status = JSON.parse(json.stdout);
    expect(Object.keys(status).join(' ')).toBe(
      'name state node error launcher_pid agent_pid restarts reload_problems functions programs refused gearman',
    );
    expect(Object.keys(status.functions[0]).join(' ')).toBe(
      'name user state problem at_once running processes succeeded failed released lost pauses restarts',
    );
    expect(status.restarts).toBe(0);
    const page = await (await fetch(`http://${metrics}/metrics`)).text();
    if (whyNoPromtool() === null) expect(metricComplaints(page)).toEqual([]);
    const { succeeded } = await host.function('cat');
    expect(page).toContain(
      `gearmesh_agent_attempts_total{function="cat",outcome="succeeded"} ${succeeded}\n`,
    );
    expect(page).toContain(`gearmesh_agent_run_seconds_count{function="cat"} ${succeeded}\n`);
    expect(page).toContain('gearmesh_agent_connected 1\n');
    const manual = readFileSync(join(ROOT, 'docs/operating/agent-hosts.md'), 'utf8');
    expect(new Set(page.match(/(?<=# TYPE )\w+/g))).toEqual(new Set(manual.match(/gearmesh_agent_\w+/g)));
  });
});
