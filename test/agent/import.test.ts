/** Goal: imported lines and programs run, an import harms nothing else in the agent's file, and its guides work as printed. */
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import type { ScheduleInfo } from '../../src/sdk/client/index.js';
import { CliProcess, type CliResult } from '../support/cli.js';
import { freePorts } from '../support/ports.js';
import { ENTRY, ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { codeBlocks, commandExamples, outputPattern } from '../support/shell-examples.js';
import { Fixture } from './fixture.js';
import { eventually, type Host, isAlive, lacks, sh } from './host.js';

describe.skipIf(lacks('php'))('imports (tested only as root, with PHP)', () => {
  const at = new Fixture();

  function run(host: Host, words: readonly string[], input?: string): Promise<CliResult> {
    return new CliProcess(['import', ...words, '--config', host.file], {
      input,
      environment: { TZ: 'Asia/Tokyo' },
    }).ended;
  }

  async function schedulesOf(set: string): Promise<ScheduleInfo[]> {
    const all = [];
    for await (const schedule of at.client.schedules.list({ set })) all.push(schedule);
    return all;
  }

  /** Returns a host whose file has the name of the agent and the address of the cluster. */
  function named(name: string, rest = ''): Host {
    const host = at.host();
    host.write('agent.yaml', `name: ${name}\nendpoints: [${at.cluster.endpoints}]\n${rest}`);
    return host;
  }

  it('runs a line once as its user, and keeps its output', async () => {
    const host = named('lines');
    const lines = [
      `HOME=${host.shared}`,
      'A = "{a} b"',
      String.raw`0 0 1 1 * echo "$A" \% {b} $LOGNAME $PWD; echo warned >&2; cat%one%two`,
      '0 0 1 1 * echo SQLSTATE; exit 3',
      '0 0 1 1 * (sleep 0.1; echo late) &',
      '@reboot echo {copy} "$A" >>booted',
    ];
    const { code, stderr } = await run(host, ['crontab', '-', '--user', 'daemon'], lines.join('\r\n'));
    expect(code, stderr).toBe(0);
    await host.start();
    const schedules = await schedulesOf('cron/lines/user-daemon');
    expect(schedules.map(({ timing }) => timing!.timeZone)).toEqual(Array(3).fill('Asia/Tokyo'));
    const jobs = [];
    for (const { id } of schedules) {
      const { jobId } = await at.client.schedules.trigger(id);
      await eventually(async () => ['succeeded', 'failed'].includes((await at.client.get(jobId)).state));
      const { state, attempts, result } = await at.client.get(jobId, { view: 'full' });
      jobs.push([state, attempts!.map(({ log }) => log), Buffer.from(result ?? []).toString()]);
    }
    expect(jobs).toEqual(
      expect.arrayContaining([
        ['succeeded', ['warned\n'], `{a} b % {b} daemon ${host.shared}\none\ntwo\n`],
        ['failed', ['standard output:\nSQLSTATE\n'], ''],
        ['succeeded', [''], 'late\n'],
      ]),
    );
    expect(await host.lines('booted')).toEqual(['{copy} {a} b']);
  });

  it('updates the entries and schedules of a crontab, and nothing else', { tags: 'long' }, async () => {
    const own =
      '# Mine.\nfunctions:\n  mine: &mine\n    run: [/bin/cat] # kept\n    as: bin\n    umask: 027\n  too: *mine\n';
    const host = named('again', own);
    const before = readFileSync(host.file, 'utf8');
    const crontab = host.write('tab', '@daily bin first\n@daily bin second\n');
    const words = ['crontab', crontab, '--system'];
    expect((await run(host, [...words, '--dry-run'])).stdout).toMatch(/created .*first.*\ncreated .*second/);
    expect([readFileSync(host.file, 'utf8'), await schedulesOf('cron/again/tab')]).toEqual([before, []]);

    await run(host, words);
    const imported = readFileSync(host.file, 'utf8');
    expect(imported.startsWith(before)).toBe(true);
    expect((await run(host, words)).stdout).toMatch(/^unchanged .*\nunchanged /);
    expect([readFileSync(host.file, 'utf8'), statSync(host.file).mode & 0o777]).toEqual([imported, 0o644]);
    const first = (await schedulesOf('cron/again/tab')).find(({ name }) => name.startsWith('first'))!;

    host.write('tab', '@hourly bin first\n@daily nemo third\n61 * * * * bin fourth\n', 0o600);
    const changed = await run(host, words);
    expect(changed).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/^changed .*first.*\nremoved .*second/),
    });
    expect(changed.stderr).toMatch(
      /tab:2: not imported: the user "nemo" does not exist.*\n.*tab:3: not imported: minute/,
    );
    expect(await schedulesOf('cron/again/tab')).toMatchObject([
      { id: first.id, timing: { cron: '@hourly' } },
    ]);
    expect(Object.keys(parse(readFileSync(host.file, 'utf8')).functions)).toEqual([
      'mine',
      'too',
      first.function,
    ]);
    expect(statSync(host.file).mode & 0o777).toBe(0o600);

    const last = readFileSync(host.file, 'utf8');
    mkdirSync(join(host.folder, 'other'));
    host.write('tab', '# @hourly bin first\n');
    const valid = host.write('other/tab', '@daily bin other\n');
    for (const [more, code, message] of [
      [words, 1, 'found nothing'],
      [['crontab', valid, '--system'], 7, 'choose another --name'],
      [['crontab', valid], 2, 'add --user NAME'],
      [['crontab', valid, '--system', '--name', 'x', '--zone', 'Mars'], 2, 'unknown time zone'],
      [['crontab', valid, '--system', '--namespace', 'x'], 2, 'namespace default, not x'],
    ] as const)
      expect(await run(host, more)).toMatchObject({ code, stderr: expect.stringContaining(message) });
    expect([readFileSync(host.file, 'utf8'), (await schedulesOf('cron/again/tab')).length]).toEqual([
      last,
      1,
    ]);
    expect((await run(host, [...words, '--prune'])).stdout).toMatch(/^removed .*first/);
    expect(await schedulesOf('cron/again/tab')).toEqual([]);
  });

  it('starts no line that cron reads, and replaces no earlier flag by a default', async () => {
    const host = named('twice');
    mkdirSync(join(host.folder, 'cron.d'));
    const refusal = (text: string) => ({ code: 7, stderr: expect.stringContaining(text) });
    const live = host.write('cron.d/tab', '@yearly bin true');
    expect(await run(host, ['crontab', live])).toMatchObject(refusal(`cron still reads ${live}:1`));
    if (existsSync('/etc/crontab')) {
      const copy = await run(host, ['crontab', '-', '--system'], readFileSync('/etc/crontab', 'utf8'));
      expect(copy).toMatchObject(refusal('cron still reads /etc/crontab:'));
    }
    expect(await schedulesOf('cron/twice/tab')).toEqual([]);

    const words = ['crontab', host.write('tab', '@yearly bin true'), '--system'];
    const timing = async () => (await schedulesOf('cron/twice/tab'))[0]!.timing;
    await run(host, [...words, '--zone', 'Europe/Lisbon']);
    expect(await run(host, words)).toMatchObject(refusal('keep that with --zone Europe/Lisbon'));
    expect(await timing()).toMatchObject({ timeZone: 'Europe/Lisbon', overlap: 'allow' });
    await run(host, [...words, '--zone', 'Asia/Tokyo', '--overlap', 'skip']);
    expect(await run(host, words)).toMatchObject(refusal('keep that with --overlap skip'));
    expect(await timing()).toMatchObject({ timeZone: 'Asia/Tokyo', overlap: 'skip' });
  });

  it('does not run a job of a schedule that has waited too long', async () => {
    const job = { name: 'a', function: 'missed', cron: '@yearly', paused: true, retry: { maxAttempts: 1 } };
    const { ids } = await at.client.schedules.apply('missed', [{ ...job, resultRetentionMs: 60_000 }]);
    const { jobId } = await at.client.schedules.trigger(ids.a!);
    await at
      .host()
      .configure({ missed: sh('echo ran', { 'start-within': '1ms' }) })
      .start();
    await eventually(async () => (await at.client.get(jobId)).error?.code === 'MISSED');
    expect(await at.client.get(jobId)).toMatchObject({ state: 'failed', attempt: 1 });
    expect(await at.text('missed')).toBe('ran\n');
  });

  it.each([
    ['a variable of the importing process', 'environment=A="%(ENV_TZ)s"', 0o644, 0o755, 0o600],
    ['a private main file', '', 0o600, 0o755, 0o600],
    ['a private folder', '', 0o644, 0o700, 0o600],
    ['public files', '', 0o644, 0o755, 0o644],
  ])("gives the agent's file the right mode for %s", async (_, line, mainMode, folderMode, mode) => {
    const host = named('modes');
    mkdirSync(join(host.folder, 'conf'));
    chmodSync(join(host.folder, 'conf'), folderMode);
    host.write('conf/a.conf', `[program:a]\ncommand=/bin/true\n${line}`);
    const main = host.write('main', '[supervisord]\nenvironment=B=b\n[include]\nfiles=conf/*.conf', mainMode);
    expect((await run(host, ['supervisord', main])).code).toBe(0);
    expect(statSync(host.file).mode & 0o777).toBe(mode);
  });

  it('names the entries of deleted files, and removes them with --prune', async () => {
    const host = named('pruned');
    mkdirSync(join(host.folder, 'cron.d'));
    const main = host.write('main', '[include]\nfiles=*.conf');
    for (const [path, words] of [
      [host.write('cron.d/gone', '@yearly bin true'), ['crontab', join(host.folder, 'cron.d'), '--paused']],
      [host.write('a.conf', '[program:gone]\ncommand=/bin/true'), ['supervisord', main]],
    ] as const) {
      await run(host, words);
      rmSync(path);
      expect((await run(host, words)).stderr).toContain(`stays, although ${path} no longer exists`);
      expect((await run(host, [...words, '--prune'])).stdout).toMatch(/^removed .*gone/);
    }
    expect(readFileSync(host.file, 'utf8')).not.toContain('gone');
    expect(await schedulesOf('cron/pruned/gone')).toEqual([]);
  });

  it('refuses only the bad entries, and updates only the changed ones', async () => {
    const host = at.host();
    const script = host.write('script', '#!/bin/sh\n', 0o755);
    const functions = {
      same: sh('echo a >/dev/stdout', { emulate: 'cron' }),
      unsafe: { run: [script], as: 'root' },
    };
    const daemon = sh('exec sleep 300', { 'ready-after': 0 });
    const programs = { daemon, lost: { ...daemon, as: 'nemo' } };
    const metrics = `127.0.0.1:${(await freePorts(1))[0]}`;
    await host
      .configure(functions, {
        'listen-metrics': metrics,
        programs: { ...programs, edited: daemon, old: daemon },
      })
      .start();
    expect(await (await fetch(`http://${metrics}/metrics`)).text()).toMatch(
      /^gearmesh_agent_refused_entries 1$/m,
    );
    expect((await host.cli('status')).stdout).toMatch(/lost is refused: .*"nemo" does not exist/);
    const [pids, edited] = [await host.copies('daemon', 1), await host.copies('edited', 1)];
    chownSync(script, 1, 1);
    host.configure(
      { ...functions, fresh: sh('echo b') },
      { 'listen-metrics': metrics, programs: { ...programs, edited: { ...daemon, umask: '027' } } },
    );
    expect(await host.reload()).toContain('use a path that only root can change');
    const update = await host.cli('update');
    expect(update).toMatchObject({ code: 1, stderr: expect.stringContaining('does not run unsafe, lost') });
    expect(update.stdout).toMatch(
      /^added fresh\nchanged edited\nremoved old\nrefused unsafe: .*\nrefused lost: .*\n$/,
    );
    expect(await host.copies('daemon', 1)).toEqual(pids);
    expect(await host.copies('edited', 1)).not.toEqual(edited);
    expect([await at.text('same'), await at.text('fresh'), await host.function('unsafe')]).toEqual([
      'a\n',
      'b\n',
      undefined,
    ]);
    expect(await host.control('restart', 'daemon')).toBe('');
    chownSync(script, 0, 0);
    expect((await host.cli('reload')).stdout).toContain('added unsafe\nreplaced the copies of daemon\n');
    expect(await host.status()).toMatchObject({ restarts: 0, refused: [{ name: 'lost' }] });
  });

  it('ends the background processes of a cron line at its timeout', async () => {
    const host = at.host();
    await host
      .configure({ late: sh('setsid sleep 300 & echo $! >pid', { emulate: 'cron', timeout: '2s' }) })
      .start();
    await expect(at.text('late')).rejects.toThrow('timeout');
    expect(isAlive((await host.lines('pid'))[0]!)).toBe(false);
  });

  it('fails a cron line that a stop interrupts, instead of repeating it', { tags: 'long' }, async () => {
    const host = at.host();
    await host.configure({ once: sh('sleep 300 & echo $! >pid', { emulate: 'cron' }) }).start();
    const { jobId } = await at.client.submit('once', '');
    await host.lines('pid');
    await host.remove();
    expect(await at.client.get(jobId)).toMatchObject({ state: 'failed', error: { code: 'INTERRUPTED' } });
  });

  it('runs the programs of supervisord, and replaces only its own', async () => {
    const host = at.host();
    host.write('agent.yaml', 'programs:\n  mine: {run: [/bin/sleep, "300"], as: bin}\n');
    const worker = `[program:w]
command=sh -c 'echo "$0 $A $SUPERVISOR_PROCESS_NAME $(id -un) $(umask)"; exec sleep 300' {copy}%(process_num)02d
process_name=w%(process_num)d
numprocs=2
numprocs_start=1
user=daemon
umask=027
environment=A="a,b"
stdout_logfile=${host.shared}/%(program_name)s.log
redirect_stderr=true
`;
    const others = '[program:gone]\ncommand=/bin/true\n[program:mine]\ncommand=/bin/true\n';
    const path = host.write(
      's.conf',
      `${worker}${others}[program:bad]\ncommand=/bin/true\nstopsignal=STOP\n`,
    );
    const first = await run(host, ['supervisord', path]);
    expect(first).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/^created +w .*\ncreated +gone .*\nwrote/),
    });
    expect(first.stderr).toMatch(/s.conf:13: not imported: .* already has "mine"/);
    expect(first.stderr).toMatch(/s.conf:17: not imported: .*STOP/);
    host.write('s.conf', worker);
    expect(await run(host, ['supervisord', path])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^unchanged +w .*\nremoved +gone\n/),
    });
    await host.start();
    expect((await host.lines('w.log', 2)).sort()).toEqual([
      '{copy}01 a,b w1 daemon 0027',
      '{copy}02 a,b w2 daemon 0027',
    ]);
    expect(Object.keys(parse(readFileSync(host.file, 'utf8')).programs)).toEqual(['mine', 'w']);
  });

  /** In the examples, /etc and /srv are in the folder of the host, and `systemctl` starts its agent. */
  it.each(['from-cron', 'from-supervisord'])(
    'docs/using/%s.md shows the output of each command',
    async (guide) => {
      const host = at.host();
      const localize = (text: string): string =>
        text
          .replace(/\/etc\/|\/srv\/shop\/worker/g, `${host.folder}$&`)
          .replaceAll('/web1/', `/${hostname()}/`);
      const config = localize('/etc/gearmesh/agent.yaml');
      const create = (path: string, text: string): void => {
        mkdirSync(dirname(path), { recursive: true });
        for (let folder = dirname(path); folder !== host.folder; folder = dirname(folder))
          chmodSync(folder, 0o755);
        host.write(path.slice(host.folder.length), text);
      };
      create(localize('/srv/shop/worker.php'), '<?php sleep(300);');
      const page = readFileSync(join(ROOT, `docs/using/${guide}.md`), 'utf8');
      const steps = localize(codeBlocks(page, 'console').join('\n')).split(/^\$ /m).slice(1);
      const environment = {
        TZ: 'Europe/Berlin',
        GEARMESH_ENDPOINT: at.cluster.endpoints[0]!,
        GEARMESH_AGENT_DIR: host.runtime,
        GEARMESH_NAMESPACE: guide,
      };
      const prelude = `exec 2>&1; . ./variables; crontab() { echo '@daily true'; }
      gearmesh() { case "$1 $2" in import*|'agent check') set -- "$@" --config '${config}';; esac; '${process.execPath}' '${ENTRY}' "$@"; }`;
      host.write('variables', '');
      const outputOf = async (line: string): Promise<string> => {
        const script = `${prelude}\n${line} || exit\necho "ID=$ID" >variables`;
        const { code, stdout } = await new ShellLine(script, { cwd: host.folder, environment }).ended;
        expect(code, `${line}\n${stdout}`).toBe(0);
        return stdout.trim();
      };
      for (const [line, ...shown] of steps.map((step) => step.split('\n')) as [string, ...string[]][]) {
        if (line.startsWith('cat ')) create(line.slice('cat '.length), shown.join('\n'));
        else if (line === 'systemctl restart gearmesh-agent') {
          host.write('agent.yaml', readFileSync(config));
          await host.start();
        } else if (!line.startsWith('systemctl disable'))
          expect(await outputOf(line), line).toMatch(outputPattern(shown));
      }
      if (guide === 'from-cron') create(localize('/etc/crontab'), '@daily root true\n');
      const examples = (await commandExamples()).filter((line) =>
        line.includes(`gearmesh import ${guide.slice('from-'.length)}`),
      );
      expect(examples.length).toBeGreaterThan(0);
      for (const line of examples) expect(await outputOf(localize(line))).toMatch(/^(created|unchanged) /m);
    },
  );
});
