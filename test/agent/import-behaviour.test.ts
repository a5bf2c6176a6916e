// @module-tag long
/** Goal: a probe finds the same world under the agent as under the real cron and supervisord. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CliProcess } from '../support/cli.js';
import { REQUIRED } from '../support/required.js';
import { Fixture } from './fixture.js';
import { eventually, type Host, lacks } from './host.js';

const isMissing =
  !REQUIRED && spawnSync('/bin/sh', ['-c', 'command -v cron && command -v supervisord']).status !== 0;
const WORLD = `
echo out >>/dev/stdout; echo "stdout $?" >>world
echo err >>/dev/stderr; echo "stderr $?" >>world
timeout "$1" cat; echo "stdin $?" >>world
echo "$(id) $(umask) $A" >>world
`;
const BACKGROUND = `
echo "$LOGNAME $SHELL" >>world
(sleep 0.5; echo child >>world; setsid sh -c 'sleep 0.5; echo daemon >>world' &) >/dev/null 2>&1 &
exit 3`;
/** Hides the crontabs of the machine. With an empty /run, cron starts the lines with @reboot at once. */
const PRIVATE_CRON = `for folder in /run /var/spool/cron /etc/cron.d; do mount -t tmpfs -o mode=755 none $folder; done
mount --bind "$0" /etc/crontab; exec cron -f`;

describe.skipIf(lacks() || isMissing)(
  'imported entries (tested only as root, with cron and supervisord)',
  () => {
    const at = new Fixture();

    function startReference(program: string, ...args: string[]): void {
      const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
      const exited = once(child, 'exit');
      onTestFinished(async () => {
        child.kill();
        await exited;
      });
    }

    async function startImported(host: Host, ...words: string[]): Promise<string> {
      host.configure({});
      const { code, stdout, stderr } = await new CliProcess(['import', ...words, '--config', host.file])
        .ended;
      expect(code, stderr).toBe(0);
      await host.start();
      return stdout + stderr;
    }

    it('have the streams and background processes of cron, and one attempt', async () => {
      const [real, host] = [at.host(), at.host()];
      const crontab = (one: Host, times: string): string =>
        one.write(
          'tab',
          `MAILTO=""\nA=a b\nHOME=${one.shared}\n${times} root sh ${one.write('probe', WORLD + BACKGROUND)} 30\n`,
        );
      startReference('unshare', '--mount', 'sh', '-ec', PRIVATE_CRON, crontab(real, '@reboot'));
      expect(
        await startImported(host, 'crontab', crontab(host, '@yearly'), '--system', '--paused'),
      ).toContain('exit code other than 0');
      for await (const { id } of at.client.schedules.list()) {
        const { jobId } = await at.client.schedules.trigger(id);
        await eventually(async () => (await at.client.get(jobId)).state === 'failed');
        expect((await at.client.get(jobId, { view: 'full' })).attempts).toMatchObject([
          { log: 'err\nstandard output:\nout\n' },
        ]);
      }
      expect(await host.lines('world')).toEqual(await real.lines('world', 7));
    });

    it('have the streams of supervisord, and its retries at the start', async () => {
      const [real, host] = [at.host(), at.host()];
      const programs = {
        zero: [0, 'startsecs=60\nstartretries=1'],
        never: [1, 'startsecs=60\nstartretries=1\nautorestart=false'],
        once: [1, 'startsecs=60\nstartretries=0\nautorestart=false'],
      };
      const file = (one: Host): string =>
        one.write(
          's.conf',
          [
            `[supervisord]\nlogfile=${one.shared}/log\npidfile=${one.shared}/pid\nchildlogdir=${one.shared}`,
            `[program:world]\ncommand=sh ${one.write('probe', WORLD)} 1\nstartsecs=0\numask=027\nenvironment=A="a b"`,
            ...Object.entries(programs).map(
              ([name, [code, keys]]) =>
                `[program:${name}]\ncommand=sh -c "echo >>${name} && exit ${code}"\n${keys}`,
            ),
          ]
            .map((section) => `${section}\ndirectory=${one.shared}\n`)
            .join(''),
        );
      startReference('supervisord', '-n', '-c', file(real));
      expect(await startImported(host, 'supervisord', file(host))).toMatch(/zero .*never becomes FATAL/);
      expect(await host.lines('world', 4)).toEqual(await real.lines('world', 4));
      for (const name of Object.keys(programs)) {
        await eventually(() => readFileSync(join(real.shared, 'log'), 'utf8').includes(`gave up: ${name}`));
        await eventually(async () => (await host.programStatus(name)).state === 'exited');
        expect(await host.lines(name), name).toEqual(await real.lines(name));
      }
      expect(host.log).toContain('world:0| err');
    });
  },
);
