/** Goal: the agent works with the mounts of common hosts and containers, or names the obstacle. */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Fixture } from './fixture.js';
import { eventually, type Host, isAlive, lacks, sh } from './host.js';

const canMount = spawnSync('unshare', ['--mount', 'mount', '-t', 'tmpfs', 'none', '/var/lib']).status === 0;

/** Lets all programs of the host run in a mount namespace of their own, which `script` prepares in the folder of the host. */
function withMounts(host: Host, script: string): Host {
  host.program = ['unshare', '--mount', 'sh', '-ec', `${script}; exec "$@"`, 'sh', ...host.program];
  return host;
}

describe.skipIf(lacks() || !canMount)('mounts (tested only as root with CAP_SYS_ADMIN)', () => {
  const at = new Fixture();
  const NO_EXEC = 'mkdir -m 711 run lib; mount --bind run run; mount -o remount,bind,noexec run';

  it('lets a command execute programs in TMPDIR although the runtime directory has noexec', async () => {
    const host = at.host().configure({ built: sh('eval "$(cat)"') });
    await withMounts(host, `${NO_EXEC}; mount --bind lib /var/lib`).start();
    const left = (): string[] =>
      readdirSync(join(host.folder, 'lib'), { recursive: true, encoding: 'utf8' }).filter((path) =>
        path.includes('run-'),
      );
    expect(await at.text('built', 'cp /bin/echo "$TMPDIR"; "$TMPDIR/echo" built')).toBe('built\n');
    expect(left()).toEqual([]);
    await at.client.submit('built', 'touch "$TMPDIR/file"; env -i sleep 300 & echo $! >pid; wait');
    const [pid] = await host.lines('pid');
    expect(left()).toHaveLength(2);
    host.signal('SIGKILL');
    await eventually(() => !isAlive(pid!) && left().length === 0);
  });

  it('warns if no folder allows programs', async () => {
    const host = at.host().configure({ unused: sh('cat') });
    await withMounts(host, `${NO_EXEC}; mount -t tmpfs -o ro none /var/lib`).start();
    expect(host.log).toMatch(/warning: commands cannot execute programs in TMPDIR: .*--runtime-dir/);
  });

  it('accepts the files of a ConfigMap, unless they are writable or only a sandbox of systemd protects them', async () => {
    const host = at.host();
    const volume = join(host.folder, 'volume');
    host.configure({ f: sh('cat', { 'environment-file': join(volume, 'variables') }) });
    mkdirSync(join(volume, '..2030'), { recursive: true });
    chmodSync(volume, 0o777);
    symlinkSync('..2030', join(volume, '..data'));
    host.write('variables', 'A=b', 0o777);
    for (const name of ['agent.yaml', 'variables']) {
      renameSync(join(host.folder, name), join(volume, '..2030', name));
      symlinkSync(`..data/${name}`, join(volume, name));
    }
    const check = () => host.cli('check', '--config', 'volume/agent.yaml');
    expect((await check()).stderr).toContain('other users can write');
    withMounts(host, 'mount --bind -o ro volume volume');
    expect(await check()).toMatchObject({ code: 0, stderr: '' });
    host.environment = { INVOCATION_ID: 'a service' };
    expect((await check()).stderr).toContain('other users can write');
  });

  it.each([
    [
      'echo setpriv from util-linux 2.32.1',
      'util-linux 2.33 or newer, but /usr/bin/setpriv is util-linux 2.32.1',
    ],
    ['echo BusyBox >&2; exit 1', 'is not from util-linux'],
    [
      '[ "$1" = --version ] && exec echo setpriv from util-linux 2.34; echo libcap-ng is too old >&2; exit 127',
      'needs util-linux 2.37 or newer',
    ],
  ])('names the version of util-linux that it needs: %s', async (script, message) => {
    const host = at.host().configure({ f: sh('cat') });
    host.write('setpriv', `#!/bin/sh\n${script}\n`, 0o755);
    withMounts(host, 'mount --bind setpriv /usr/bin/setpriv');
    expect(await host.cli('check', '--config', host.file)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message),
    });
  });
});
