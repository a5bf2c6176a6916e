/** Goal: the agent keeps programs of any kind running, and stops, replaces and scales them as docs/using/programs.md describes. */
import { mkdirSync, readFileSync, renameSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { freePorts } from '../support/ports.js';
import { Fixture } from './fixture.js';
import { eventually, isAlive, lacks, sh } from './host.js';

/** Only the line `ready` makes a copy ready, so that no test depends on the speed of a start. */
const SLOW = { 'ready-after': '1h' };
const STAY = 'echo ready >&3; exec sleep 1000';

describe.skipIf(lacks('perl')).concurrent('programs (tested only as root)', () => {
  const at = new Fixture();

  it('runs numbered copies with their user, variables and logs', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    const script =
      'cat; echo "$1 $2 $NAME $GEARMESH_PROGRAM $GEARMESH_COPY $GEARMESH_ENDPOINT $(id -un)"; echo oops >&2';
    const entry = {
      ...SLOW,
      run: ['/bin/sh', '-c', `${script}; ${STAY}`, 'sh', 'w{copy:2}', `{{copy}}{a}\${copy}`],
      as: 'daemon',
      copies: 2,
      'first-copy': 9,
      environment: { NAME: 'n{copy}' },
    };
    const log = join(host.shared, 'out-{copy}');
    const metrics = `127.0.0.1:${(await freePorts(1))[0]}`;
    host.configurePrograms(
      { plain: entry, joined: { ...entry, log }, split: { ...entry, 'error-log': join(host.shared, 'err') } },
      { 'listen-metrics': metrics },
    );
    expect((await host.cli('check', '--config', host.file)).stdout).toMatch(/plain +daemon +2 .*is valid/s);
    await host.start();
    const line = (name: string): string =>
      `w09 {copy}{a}\${copy} n9 ${name} 9 ${at.cluster.endpoints[0]} daemon`;
    await eventually(
      () => host.log.includes(`plain:9| ${line('plain')}`) && host.log.includes('plain:10| oops'),
    );
    expect(await host.lines('out-9', 2)).toEqual([line('joined'), 'oops']);
    expect(statSync(join(host.shared, 'out-9')).uid).not.toBe(0);
    expect(await host.lines('err', 2)).toEqual(['oops', 'oops']);
    const [first, second] = await host.copies('plain', 2);
    const [json] = JSON.parse((await host.cli('status', '--json')).stdout).programs;
    expect([json, json.copies[0]].map((one) => Object.keys(one).join(' '))).toEqual([
      'name user state problem min_copies max_copies wanted_copies copies exits crashes recycled',
      'number pid state age_ms',
    ]);
    expect((await host.cli('status')).stdout).toMatch(
      new RegExp(`: running\n.*plain +daemon +running +2/2 +2 +0 +0 +9:${first} 10:${second}\n`, 's'),
    );
    expect(await (await fetch(`http://${metrics}/metrics`)).text()).toContain(
      'gearmesh_agent_program_ready_copies{program="plain"} 2',
    );

    host.configurePrograms({ plain: { ...entry, log: '/etc/out.log' } }, { 'listen-metrics': metrics });
    expect(await host.reload()).toContain('as daemon: cannot write the log /etc/out.log');
  });

  it('sends the stop signal at once to the first process or the group, then SIGKILL', async ({
    onTestFinished,
  }) => {
    const host = at.host(onTestFinished);
    // The parent reports whether its child has got a signal before the parent sent its own.
    const script = `$SIG{QUIT} = sub { $quit = 1 }; $SIG{USR1} = sub { $asked = 1 };
      if (!($child = fork)) { select undef, undef, undef, 0.02 until $asked; exit !!$quit }
      open C, ">&=3"; syswrite C, "ready\\n"; select undef, undef, undef, 0.02 until $quit;
      kill "USR1", $child; waitpid $child, 0; print "child: ", $? >> 8, "\\n"`;
    const entry = { ...SLOW, run: ['/usr/bin/perl', '-e', script], as: 'daemon', 'stop-signal': 'QUIT' };
    const names = ['first', 'group', 'deaf', 'wrapped'];
    await host
      .configurePrograms(
        {
          first: entry,
          group: { ...entry, 'stop-group': true },
          deaf: sh(`trap '' TERM; ${STAY}`, { ...SLOW, 'kill-after': '50ms' }),
          wrapped: sh(`sh -c '${STAY}'; true`, SLOW),
        },
        { 'stop-after': '1h', 'kill-after': '1h' },
      )
      .start();
    const pids = (await Promise.all(names.map((name) => host.copies(name, 1)))).flat();
    expect(await host.control('stop', ...names)).toBe('');
    expect(pids.filter(isAlive)).toEqual([]);
    await eventually(() => host.log.includes('first:0| child: 0') && host.log.includes('group:0| child: 1'));
  });

  it('starts, stops and restarts one program, and remembers that', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    const stays = sh(STAY, SLOW);
    const once = sh('echo once >>once', { restart: 'never' });
    await host.configurePrograms({ mailer: stays, manual: { ...stays, autostart: false }, once }).start();
    const [before] = await host.copies('mailer', 1);
    expect(await host.cli('restart', 'mailer')).toMatchObject({ code: 0, stdout: 'restarted\n' });
    expect(isAlive(before!)).toBe(false);
    await host.copies('mailer', 1);
    expect(await host.cli('stop', 'mailer', 'nemo')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('no program "nemo"'),
    });
    expect(await host.programStatus('manual')).toMatchObject({ state: 'stopped' });
    expect(await host.cli('stop', 'mailer')).toMatchObject({ code: 0, stdout: 'stopped\n' });
    expect(await host.cli('start', 'manual')).toMatchObject({ code: 0, stdout: 'started\n' });
    await eventually(async () => (await host.programStatus('once')).state === 'exited');
    expect(await host.reload()).toBe('');
    expect(await host.programStatus('mailer')).toMatchObject({ state: 'stopped', copies: [] });

    const [manual] = await host.copies('manual', 1);
    process.kill((await host.status()).agent_pid, 'SIGKILL');
    await eventually(async () => (await host.status()).restarts === 1);
    await host.copies('manual', 1);
    expect(isAlive(manual!)).toBe(false);
    expect((await host.status()).programs.map(({ state }) => state)).toEqual([
      'stopped',
      'running',
      'stopped',
    ]);
    expect(await host.lines('once')).toEqual(['once']);
  });

  it('tells a normal exit from a crash', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    await host
      .configurePrograms({
        share: sh('true', SLOW),
        broken: sh('echo no database; exit 255', SLOW),
        second: sh('[ -e flag ] && exit 2; touch flag; exit 1', {
          restart: 'on-failure',
          'normal-exits': [2],
        }),
      })
      .start();
    await eventually(async () => (await host.programStatus('share')).exits >= 3);
    expect(await host.programStatus('share')).toMatchObject({ state: 'running', crashes: 0, problem: '' });
    expect(await host.reload('share')).toBe('');
    await eventually(() => host.log.includes('broken:0 has failed and starts again in 2 s'));
    expect((await host.cli('status')).stdout).toContain('broken is crashing: exit code 255: no database');
    await eventually(async () => (await host.programStatus('second')).state === 'exited');
    expect(await host.programStatus('second')).toMatchObject({ exits: 1, crashes: 1 });
  });

  it('follows a link to a new release, and keeps the old copies of a broken one', async ({
    onTestFinished,
  }) => {
    const host = at.host(onTestFinished);
    const current = join(host.folder, 'current');
    const deploy = (name: string, script: string): void => {
      mkdirSync(join(host.folder, name));
      host.write(`${name}/run.sh`, script);
      symlinkSync(name, `${current}.new`);
      renameSync(`${current}.new`, current);
    };
    deploy('1', STAY);
    const entry = { ...SLOW, run: ['/bin/sh', 'run.sh'], as: 'daemon', directory: current, copies: 2 };
    await host.configurePrograms({ app: { ...entry, 'reload-on': current } }).start();
    const first = await host.copies('app', 2);
    deploy('2', `[ $GEARMESH_COPY = 1 ] && echo no settings && exit 0; ${STAY}`);
    await eventually(async () => (await host.status()).reload_problems.length > 0);
    expect((await host.status()).reload_problems).toEqual([
      'app: the new program did not become ready: exit code 0: no settings',
    ]);
    expect(await host.copies('app', 2)).toEqual(first);
    deploy('3', STAY);
    await eventually(async () => (await host.status()).reload_problems.length === 0 && !first.some(isAlive));
    await host.copies('app', 2);
  });

  it('replaces copies one by one without overlap', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    const locked = `[ -e broken ] && exit 3; exec 9>lock-$GEARMESH_COPY; flock -n 9 || exit 4; ${STAY}`;
    await host.configurePrograms({ server: sh(locked, { ...SLOW, overlap: false, copies: 2 }) }).start();
    const first = await host.copies('server', 2);
    expect(await host.reload()).toBe('');
    expect(first.filter(isAlive)).toEqual([]);
    const second = await host.copies('server', 2);
    host.write('shared/broken', '');
    expect(await host.reload('server')).toContain('exit code 3');
    expect(second.map(isAlive)).toEqual([false, true]);
  });

  it('adds, changes and removes programs and functions in one reload, or none', async ({
    onTestFinished,
  }) => {
    const host = at.host(onTestFinished);
    const stays = sh(STAY, SLOW);
    await host.configurePrograms({ kept: { ...stays, copies: 3 }, removed: stays }).start();
    const [kept, removed] = [await host.copies('kept', 3), await host.copies('removed', 1)];
    const reload = (added: object): Promise<string> =>
      host.configure({ late: sh('cat') }, { programs: { kept: stays, added } }).reload();
    expect(await reload(sh('exit 1', SLOW))).toContain('added: the new program did not become ready');
    expect([await host.copies('kept', 3), await host.copies('removed', 1)]).toEqual([kept, removed]);
    expect(await reload(stays)).toBe('');
    await eventually(
      async () => (await host.status()).programs.map(({ name }) => name).join() === 'kept,added',
    );
    await host.copies('kept', 1);
    expect([...kept, ...removed].filter(isAlive)).toEqual([]);
    expect(await at.text('late', 'a')).toBe('a');
  });

  it('recycles by age, and by the memory of all processes', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    const large = `echo ready >&3; perl -e '$a = "a" x shift; sleep' 30000000; true`;
    await host
      .configurePrograms({
        old: sh(STAY, { ...SLOW, recycle: { age: '2s' } }),
        large: sh(large, { ...SLOW, recycle: { memory: '25M' } }),
        small: sh(STAY, { ...SLOW, recycle: { memory: '25M' } }),
      })
      .start();
    const [small] = await host.copies('small', 1);
    await eventually(
      async () => (await host.status()).programs.filter((one) => one.recycled > 0).length === 2,
    );
    expect(await host.copies('small', 1)).toEqual([small]);
    expect((await host.status()).programs.map(({ crashes }) => crashes)).toEqual([0, 0, 0]);
  });

  it('scales by the jobs that may start', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    await Promise.all([1, 2, 3, 4, 5].map(() => at.client.submit('waiting', '')));
    const entry = { ...SLOW, copies: '1..3', backlog: ['waiting'], 'scale-down-after': '1s' };
    await host.configurePrograms({ scaled: sh(STAY, entry) }).start();
    await host.copies('scaled', 3);
    expect(await host.reload()).toBe('');
    await host.copies('scaled', 3);
    await at.client.queues.pause('waiting');
    await host.copies('scaled', 1);
  });

  it('scales a function with keep', async ({ onTestFinished }) => {
    const host = at.host(onTestFinished);
    const script =
      'echo ready >&3; while read -r job; do echo >>begun; until [ -e go ]; do sleep 0.2; done; echo done 0 >&3; done';
    const keep = { ...SLOW, 'scale-down-after': '1s' };
    await host.configure({ kept: sh(script, { keep, 'at-once': '1..3' }) }).start();
    expect(await host.function('kept')).toMatchObject({ processes: 1, at_once: 3 });
    const jobs = [1, 2, 3, 4, 5].map(() => at.text('kept'));
    await host.lines('begun', 3);
    host.write('shared/go', '');
    await Promise.all(jobs);
    await eventually(async () => (await host.function('kept')).processes === 1);
    expect(readFileSync(join(host.shared, 'begun'), 'utf8')).toHaveLength(5);
  });
});
