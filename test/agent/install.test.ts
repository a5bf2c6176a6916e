/** Goal: the tarball, the unit, the entry point of the image, and the examples work as docs/using/agent.md describes them. */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../support/root.js';
import { codeBlocks, commandExamples } from '../support/shell-examples.js';
import { Fixture } from './fixture.js';
import { eventually, Host, isAlive, lacks, sh, statusFields } from './host.js';

const run = promisify(execFile);
const source = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const MANUAL = source('docs/using/agent.md');
const COMMANDS = source('docs/using/commands.md');
const [INSTALL, ENABLE] = codeBlocks(MANUAL, 'sh')[0]!.trim().split('\n') as [string, string];
/** Receives notifications as systemd does, and prints them. */
const NOTIFIED = `import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1]); print()
while True: print(s.recv(4096).decode())`;

describe.skipIf(lacks('php', 'ruby', 'python3', 'convert', 'tini', 'systemd-analyze'))(
  'the installed package (tested only as root, with PHP, Ruby, Python, ImageMagick, tini and systemd)',
  () => {
    const at = new Fixture();
    let place: Host;
    let prefix: string;
    let environment: Record<string, string>;

    beforeAll(async () => {
      place = new Host([]);
      prefix = join(place.folder, 'local');
      const empty = join(place.folder, 'empty');
      mkdirSync(empty);
      await run('npm', ['pack', '--pack-destination', empty], { cwd: ROOT });
      await run(
        'sh',
        ['-c', `umask 022; ${INSTALL.replace('sudo ', '').replace('/usr/local', prefix)} --prefer-offline`],
        { cwd: empty },
      );
      // Other users may be unable to read the Node.js of the tests.
      cpSync(process.execPath, join(prefix, 'bin/node'));
      environment = { PATH: `${prefix}/bin:/usr/bin:/bin`, GEARMESH_ENDPOINT: at.cluster.endpoints[0]! };
    });
    afterAll(() => place.remove());

    function installed(host: Host, ...before: string[]): Host {
      return Object.assign(host, { environment, program: [...before, 'gearmesh'] });
    }

    function localized(text: string): string {
      const examples = join(prefix, 'lib/node_modules/gearmesh/examples/agent');
      return text.replace('127.0.0.1:7730', at.cluster.endpoints[0]!).replaceAll('/srv/gearmesh', examples);
    }

    it('runs the first example of the manual with the commands of the unit', async () => {
      const path = ENABLE.split(' ').at(-1)!.replace('/usr/local', prefix);
      expect((await run('systemd-analyze', ['verify', path])).stderr).not.toContain('gearmesh');
      const unit = readFileSync(path, 'utf8');
      // No cgroup is delegated to the test, so the agent starts without that flag.
      expect(unit).toContain('\nExecStart=/usr/bin/env gearmesh agent --delegated-cgroup\n');
      const host = installed(at.host(), '/usr/bin/env');
      const NOTIFY_SOCKET = join(host.folder, 'notify');
      const manager = spawn('/usr/bin/python3', ['-uc', NOTIFIED, NOTIFY_SOCKET]);
      onTestFinished(() => void manager.kill());
      let notified = '';
      await once(
        manager.stdout.on('data', (text) => {
          notified += text;
        }),
        'data',
      );
      host.environment = { ...environment, NOTIFY_SOCKET };
      const file = codeBlocks(MANUAL, 'yaml')[0]!;
      expect(file.trim().split('\n').length).toBeLessThanOrEqual(10);
      host.write('agent.yaml', localized(file));
      await host.start();
      await eventually(() => notified.includes('READY=1\nNOTIFYACCESS=main'));
      expect(await at.text('reverse', 'Hello World!')).toBe('!dlroW olleH');

      const lines = [
        /^ExecReload=(.*)/m.exec(unit)![1]!,
        ...(await commandExamples()).filter(
          (line) => /^gearmesh agent \w/.test(line) && !line.endsWith(' mailer'),
        ),
      ];
      const { stdout } = await run('sh', ['-ec', lines.join('\n')], {
        cwd: host.folder,
        env: { ...environment, GEARMESH_AGENT_DIR: host.runtime },
      });
      expect(stdout).toMatch(
        /^reloaded.*the file is valid.*reverse +www-data +ready.*reloaded.*json-schema/s,
      );
      host.signal('SIGTERM');
      expect(await host.exited).toBe(0);
      await eventually(() => /STOPPING=1\nEXTEND_TIMEOUT_USEC=\d+/.test(notified));
    });

    it('loads no module of gRPC, the SDK or the server in the launcher', async () => {
      const host = installed(at.host()).configure({ small: sh('cat') });
      host.environment = { ...environment, NODE_V8_COVERAGE: host.shared };
      await host.start();
      expect(await at.text('small', 'a')).toBe('a');
      host.signal('SIGTERM');
      await host.exited;
      const report = readdirSync(host.shared).find((name) => name.startsWith(`coverage-${host.pid}-`))!;
      const { result } = JSON.parse(readFileSync(join(host.shared, report), 'utf8')) as {
        result: { url: string }[];
      };
      // The bundler writes the path of each module above its code.
      const texts = result
        .filter(({ url }) => url.startsWith('file:'))
        .map(({ url }) => readFileSync(new URL(url), 'utf8'));
      const modules = [...new Set(texts.join('\n').match(/(?<=^\/\/ )(src|proto|\S*node_modules)\/\S+$/gm))];
      expect(modules).toContain('src/tools/agent/launcher/run.ts');
      const others = modules.filter(
        (name) =>
          !/^src\/(tools\/agent\/launcher|shared\/(base|common)|server\/config)\/|node_modules\/yaml\//.test(
            name,
          ),
      );
      expect(others).toEqual(['src/sdk/client/connection/addresses.ts', 'src/tools/cli/user-cache.ts']);
    });

    it('works under the entry point of the image, with four capabilities', async () => {
      const entryPoint = JSON.parse(
        /^ENTRYPOINT (.*)/m.exec(source('deploy/agent.Dockerfile'))![1]!,
      ) as string[];
      const host = at.host().configure({
        boxed: sh(
          'touch "$TMPDIR/f"; (setsid sleep 300 & echo "Left: $!"); sleep 0.1; cat /proc/self/status; exit 65',
        ),
      });
      host.program = [
        'setpriv',
        '--inh-caps=-all',
        '--bounding-set=-all,+setuid,+setgid,+chown,+kill',
        ...entryPoint,
      ];
      host.environment = { ...environment, TINI_SUBREAPER: '1' };
      await host.start();
      const status = statusFields((await at.failure('boxed', '')).errorMessage);
      expect(status).toMatchObject({
        Uid: expect.stringMatching(/^[1-9]/),
        CapEff: '0000000000000000',
        NoNewPrivs: '1',
      });
      expect(isAlive(status.Left!)).toBe(false);
      expect(host.log).not.toMatch(/^warning/m);
    });

    it('runs as an ordinary user, and then as no other', async () => {
      const host = installed(at.host(), 'setpriv', '--reuid=bin', '--regid=bin', '--clear-groups');
      execFileSync('chown', [
        'bin',
        host.configure({ own: sh('id -un', { as: undefined }) }).file,
        host.folder,
      ]);
      await host.start();
      expect(await at.text('own')).toBe('bin\n');
      expect(await host.configure({ own: sh('id -un') }).reload()).toContain(
        'the agent runs as bin and cannot become daemon',
      );
    });

    describe('examples/agent', () => {
      let host: Host;
      beforeAll(async () => {
        host = installed(new Host([]));
        // The shorter timeout shows that the PHP worker waits for jobs without a limit.
        host.write(
          'agent.yaml',
          localized(source('examples/agent/agent.yaml')).replace(
            'bin/php,',
            'bin/php, -ddefault_socket_timeout=1,',
          ),
        );
        await host.start();
      });
      afterAll(() => host.remove());

      it.each(['php', 'rb', 'py', 'sh'])('reverse.%s has at most ten lines and stays', async (ending) => {
        const code = source(`examples/agent/reverse.${ending}`);
        expect(code.trim().split('\n').length).toBeLessThanOrEqual(10);
        const payloads = [
          'Hello World!',
          '',
          'abc'.repeat(500_000),
          'last',
          ...(ending === 'sh' ? [] : ['a\n\0\r\nb']),
        ];
        for (const payload of payloads) {
          expect(
            (await at.text(`reverse-${ending}`, payload)) === [...payload].reverse().join(''),
            payload.slice(0, 20),
          ).toBe(true);
        }
        if (ending === 'php') {
          expect(COMMANDS).toContain(code);
          await sleep(1_200);
        }
        expect(await host.function(`reverse-${ending}`)).toMatchObject({ processes: 1, restarts: 0 });
      });

      it('creates thumbnails with progress', async () => {
        expect(source('examples/agent/agent.yaml')).toContain(codeBlocks(COMMANDS, 'yaml')[0]);
        const sizeOf = (png: Uint8Array): string =>
          execFileSync('/usr/bin/convert', ['-', '-format', '%m %wx%h', 'info:'], {
            input: png,
            encoding: 'utf8',
          });
        const photo = execFileSync('/usr/bin/convert', ['-size', '1600x1200', 'gradient:red-blue', 'jpeg:-']);
        const metadata = { size: '80x80' };
        const job = at.client.run('thumbnail', photo, { metadata });
        const steps: string[] = [];
        for await (const event of job)
          if (event.type === 'progress') steps.push(`${event.numerator}/${event.denominator}`);
        expect(steps.join(' ')).toMatch(/^[123]\/3/);
        const result = await job.result;
        expect([result.contentType, sizeOf(await result.bytes())]).toEqual(['image/png', 'PNG 80x60']);
        expect(await at.failure('thumbnail', 'text', { metadata })).toMatchObject({
          errorCode: 'NOT_AN_IMAGE',
          attempt: 1,
        });

        host.write('photo.jpg', photo);
        await run('sh', ['-c', codeBlocks(COMMANDS, 'sh')[0]!], { cwd: host.folder, env: environment });
        expect(sizeOf(readFileSync(join(host.folder, 'small.png')))).toBe('PNG 200x150');
      });
    });
  },
);
