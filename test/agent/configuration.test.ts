/** Goal: an invalid or unsafe file is rejected with its line, and a file has only the rights of its owner. */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadConfiguration } from '../../src/tools/agent/launcher/configuration.js';
import { copyDefinition } from '../../src/tools/agent/launcher/programs.js';
import { outputOf } from '../../src/tools/agent/launcher/tools.js';
import { ROOT } from '../support/root.js';
import { Host, lacks } from './host.js';

/** The next line is line 5. */
const VALID = 'functions:\n  f:\n    run: [/bin/cat]\n    as: daemon\n';
const running = (words: string): string => VALID.replace('/bin/cat', words);
const give = (path: string, user: string): unknown => execFileSync('chown', ['-h', user, path]);

const program = (line: string): string =>
  `programs:\n  p:\n    ${line}\n    run: [/bin/cat]\n    as: daemon\n`;

describe.skipIf(lacks())('the file (tested only as root)', () => {
  let host: Host;
  beforeEach(() => {
    host = new Host([]);
  });
  afterEach(() => host.remove());

  async function problems(text: string | Uint8Array, path = host.file): Promise<string> {
    host.write('agent.yaml', text);
    return (await loadConfiguration(path, [])).problems.join('\n').replaceAll(host.file, '');
  }

  it.each([
    [':1: expected "key: value"', ''],
    [':1: functions: expected at least one', 'functions: {}'],
    [':1: functions: expected at least one function or program', 'name: a'],
    [':2: functions.f.as: is required', VALID.replace('    as: daemon\n', '')],
    [':4: functions.f.as: the user "nemo" does not exist', VALID.replace('daemon', 'nemo')],
    [':4: functions.f.as: "0" is root', VALID.replace('daemon', '0')],
    [':5: functions.f.groups: the group "nemo" does not exist', `${VALID}    groups: [nemo]`],
    [':5: functions.f.at_once: unknown key: did you mean at-once?', `${VALID}    at_once: 2`],
    [':5: functions.f.at-once: a range needs "keep"', `${VALID}    at-once: 2..16`],
    [':5: functions.f.at-once: expected a whole number from 1 to 1000, not "0"', `${VALID}    at-once: 0`],
    [':5: functions.f.timeout: expected a duration', `${VALID}    timeout: 30`],
    [':5: functions.f.exits.0: expected an exit code', `${VALID}    exits: { 0: fail }`],
    [':5: functions.f.environment.A-B: expected the name', `${VALID}    environment: { A-B: c }`],
    [':5: functions.f.<<: expected an alias', `${VALID}    <<: common`],
    ['more than 200 aliases', `${VALID}    limits: &loop { <<: *loop }`],
    [':3: functions.f.run: expected a list, e.g.', running('')],
    [':5: functions.f: is defined twice', `${VALID}  f: { run: [/bin/true] }`],
    [':3: functions.f.run: expected the absolute path', running('cat')],
    [':3: functions.f.run: expected a list', VALID.replace('[/bin/cat]', '/bin/cat -n')],
    [':3: functions.f.run.1: expected text; quote', running('/bin/cat, {v}')],
    [':3: functions.f.run.1: {v} has no pattern', running('/bin/cat, "{v}"')],
    [
      ':3: functions.f.run.0: {v} cannot be part of the program',
      `${running('"/bin/{v}"')}    parameters: { v: a }`,
    ],
    [
      ':3: functions.f.run.2: {v} would be run by the shell',
      `${running('/bin/sh, -ec, "echo {v}"')}    parameters: { v: a }`,
    ],
    [
      ':3: functions.f.run.5: {v} would be run by the shell',
      `${running('/bin/bash, -c, -o, pipefail, --, "echo {v}"')}    parameters: { v: a }`,
    ],
    [
      ':3: functions.f.run.1: {v} cannot be used with "keep"',
      `${running('/bin/cat, "{v}"')}    parameters: { v: a }\n    keep: true`,
    ],
    [':5: functions.f.parameters.v: Invalid regular expression', `${VALID}    parameters: { v: "a)|(b" }`],
    [
      ':5: functions.f.limits.cpu: without a delegated cgroup',
      `${VALID}    limits: { cpu: 50% }\nrequire-limits: true`,
    ],
    [':5: user: the agent process must not run as root', `${VALID}user: root`],
    [":5: endpoints.0: 'n1' is not host:port", `${VALID}endpoints: [n1]`],
    [':5: tls-ca: expected a file with a certificate', `${VALID}tls-ca: /etc/passwd`],
    [':5: token-file: expected a regular file', `${VALID}token-file: /dev/zero`],
    [':2: column 1: YAML does not allow tabs', VALID.replace('  f', '\tf')],
    [':5: invalid YAML', `${VALID}name: "a`],
    [':3: programs.p.copies: expected a range MIN..MAX', program('copies: 8..2')],
    [':3: programs.p.copies: a range needs a backlog', program('copies: 2..8')],
    [':3: programs.p.backlog: has no effect', program('backlog: [f]')],
    [':3: programs.p.restart: expected always, on-failure or never, not "true"', program('restart: true')],
    [':3: programs.p.stop-signal: expected one of TERM, INT', program('stop-signal: 15')],
    [':3: programs.p.log: remove the key', program('log: /dev/stdout')],
    [
      ':3: programs.p.log: other users can write to /tmp',
      program('log: /tmp/p.log').replace('daemon', 'root'),
    ],
    [':6: programs.f: is also the name of a function', VALID + program('copies: 1').replace('p:', 'f:')],
    [':1: gearman: expected an IPv4 loopback address', 'gearman: 0.0.0.0:4730'],
    [':1: gearman: 127.0.0.1:4730 would forward to itself', 'gearman: 127.0.0.1:4730'],
    [':1: gearman.users: the user "nemo" does not exist', 'gearman: { listen: 127.0.0.1:1, users: [nemo] }'],
    ...['include', 'crontab'].map((key) => [
      `:5: ${key}: is not supported by this version`,
      `${VALID}${key}: x`,
    ]),
  ])('is rejected with %s', async (message, text) => {
    expect(await problems(text!)).toContain(message);
  });

  it('forwards the Gearman port to the hosts of the endpoints', async () => {
    host.write('agent.yaml', 'endpoints: [n1:7730, "[::2]:7730"]\ngearman: 127.0.0.1:4730');
    expect((await loadConfiguration(host.file, [])).configuration!.settings.gearman!.nodes).toEqual([
      { host: 'n1', port: 4730 },
      { host: '::2', port: 4730 },
    ]);
  });

  it('lets the agent process request only the numbers of the copies', async () => {
    host.write('agent.yaml', program('copies: 2'));
    const definition = (await loadConfiguration(host.file, [])).configuration!.programs.get('p')!;
    expect(copyDefinition(definition, 1).environment.GEARMESH_COPY).toBe('1');
    for (const number of [-1, 2, 0.5, '1', '../a', undefined])
      expect(() => copyDefinition(definition, number as number)).toThrow('invalid number');
  });

  it.each(['/bin/sh, /srv/a.sh, -scale, "{v}"', '/bin/sh, -c, \'cut "$@"\', sh, -c, "{v}"'])(
    'may pass a placeholder to an option of a shell script: %s',
    async (words) => {
      expect(await problems(`${running(words)}    parameters: { v: a }`)).toBe('');
    },
  );

  it.each([
    ['/bin/echo, a, ">>", /var/log/a, 2>&1', '>>'],
    ['/bin/echo, 2>&1', '2>&1'],
    ['/bin/echo, ">/dev/null"', '>/dev/null'],
    ['/bin/echo, list >> /var/log/a', 'list >> /var/log/a'],
    ['/bin/echo, a, "|", logger', '|'],
    ['/bin/echo, a, "&&", b', '&&'],
    ['/bin/echo, --home=$HOME/a', '--home=$HOME/a'],
    ['/bin/echo, ~/a', '~/a'],
    ['/bin/sh, -c, "echo $A >> /var/log/a 2>&1"', ''],
    ['/usr/bin/flock, /tmp/lock, -c, "a > /dev/null"', ''],
    ['/usr/bin/find, /tmp, -exec, ls, ";"', ''],
    ['/bin/echo, 200x200>, <b>, $1, a&b', ''],
  ])('is refused for the syntax of a shell, and for nothing else: %s', async (words, found) => {
    const text = await problems(running(words));
    expect(/:3: .* would get "(.*)" as an argument/.exec(text)?.[1] ?? text).toBe(found);
  });

  it('fails "agent check" for the syntax of a shell in a function or a program', async () => {
    host.write(
      'agent.yaml',
      running('/bin/echo, ">>", /var/log/a') + program('copies: 1').replace('cat', 'cat, 2>&1'),
    );
    expect(await host.cli('check', '--config', host.file)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/:3: .* get ">>" as an argument.*\n.*:8: .* get "2>&1" as/),
    });
  });

  it('gives a program the time that an SDK needs to stop, within the limit of the service', async () => {
    const { configuration } = await loadConfiguration(host.write('agent.yaml', program('copies: 1')), []);
    const { stopAfterMs, killAfterMs } = configuration!.programs.get('p')!.plan;
    const unit = readFileSync(join(ROOT, 'deploy/gearmesh-agent.service'), 'utf8');
    expect(killAfterMs).toBeGreaterThan(40_000);
    expect(Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)![1]) * 1_000).toBeGreaterThan(
      stopAfterMs + killAfterMs,
    );
  });

  it('is copied into a folder that the base image has, so that its mode does not apply to the folder', () => {
    const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
    const [, folder] = /^COPY --chmod=\d+ \S+ (\S+)\//m.exec(read('docs/operating/agent-hosts.md'))!;
    expect(read('deploy/agent.Dockerfile')).toContain(`mkdir -m 755 ${folder}\n`);
  });

  it('may share keys between functions with "<<", and may leave collections empty', async () => {
    const text = `functions:
  a: &common
    run: [/bin/cat]
    as: daemon
    groups: []
    environment:
      # DEBUG: 1
  b:
    as: bin
    <<: [{ at-once: 2 }, *common, { at-once: 3 }]`;
    const { configuration, problems } = await loadConfiguration(host.write('agent.yaml', text), []);
    expect(problems).toEqual([]);
    expect(configuration!.definitions.get('b')!.entry).toEqual({
      run: ['/bin/cat'],
      as: 'bin',
      'at-once': 2,
      groups: [],
      environment: {},
    });
  });

  it('is read as typed, in the encodings of common editors', async () => {
    const text = `${running('/bin/echo, 1.10, 007, no, ü')}    umask: 027\n`;
    for (const bytes of [
      text,
      `\ufeff${text.replaceAll('\n', '\r\n')}`,
      Buffer.from(`\ufeff${text}`, 'utf16le'),
    ]) {
      const { configuration } = await loadConfiguration(host.write('agent.yaml', bytes), []);
      expect(configuration?.definitions.get('f')?.entry).toEqual({
        run: ['/bin/echo', '1.10', '007', 'no', 'ü'],
        as: 'daemon',
        umask: '027',
      });
    }
    expect(await problems(Buffer.from(text, 'latin1'))).toContain('is not valid text: save it as UTF-8');
  });

  it.each([
    ['/bin/sh, /no/such', 1],
    ['/bin/bash, /no/such.sh, a', 1],
    ['/bin/sh, -c, /no/such', 0],
    ['/bin/cat, /no/such.php', 0],
  ])('with "run: [%s]" has %i missing scripts', async (words, count) => {
    const { configuration } = await loadConfiguration(host.write('agent.yaml', running(words)), []);
    expect(configuration?.obstacles).toEqual(
      Array(count).fill(expect.stringContaining(':3: functions.f.run: as daemon: cannot read the script')),
    );
  });

  it('gets the values from an environment file that a shell would get', async () => {
    const lines = [
      'EMPTY= # not set',
      'HASH=a#b # comment',
      String.raw`export ESCAPED="a\"b \\ \$c \d" # say "hello"`,
      String.raw`SINGLE='a\" #b'`,
      'LINES="one\n# two\nTHREE=3"',
      'JOINED="a\\\nb"',
    ];
    const path = host.write('env', lines.join('\n'));
    const script = `set -a; . ${path}; exec /usr/bin/env -0`;
    const ofShell = execFileSync('/bin/sh', ['-c', script], { env: {}, encoding: 'utf8' }).split('\0');
    host.write('env', ['; comment of systemd', ...lines].join('\n').replaceAll('\n', '\r\n'));
    const file = host.write('agent.yaml', `${VALID}    environment-file: ${path}`);
    const { configuration, problems } = await loadConfiguration(file, []);
    expect(problems).toEqual([]);
    const variables = Object.entries(configuration!.definitions.get('f')!.environment);
    expect(variables).toHaveLength(lines.length);
    expect(ofShell).toEqual(expect.arrayContaining(variables.map((pair) => pair.join('='))));
  });

  it.each([
    String.raw`A='it'\''s secret'`,
    'A="secret" "b"',
    'A="secret\nB="c"',
    'A=secret\\\nB=c',
    'secret',
  ])('is rejected with the environment file %j, without its text', async (line) => {
    const message = await problems(`${VALID}    environment-file: ${host.write('env', `Z="\n"\n${line}`)}`);
    expect(message).toContain('/env:3: expected NAME=VALUE');
    expect(message).not.toContain('secret');
  });

  it('is rejected if others can change it, or can change what root runs', async () => {
    expect(await problems('', host.write('open.yaml', VALID, 0o664))).toContain('chmod go-w');
    expect(await problems('', host.write('shared/a.yaml', VALID))).toContain(
      `other users can write to ${host.shared}: use a path that only root can change`,
    );
    expect(await problems('', host.shared)).toContain('expected a regular file');
    const script = host.write('script', '', 0o755);
    const asRoot = (words: string): string => running(words).replace('daemon', 'root');
    expect(await problems(asRoot(script))).toBe('');
    give(script, 'bin');
    for (const text of [
      asRoot(script),
      asRoot(`/bin/sh, ${script}`),
      `${asRoot('/bin/cat')}    environment-file: ${script}`,
    ]) {
      expect(await problems(text)).toContain(`${script} belongs to the user`);
    }
  });

  it("rule: rights of the owner - a file of a user reads no file of root, names no other user, and is no link to root's", async () => {
    const secret = host.write('secret', 'A=b\n', 0o600);
    const reading = `${VALID}    environment-file: ${secret}\ntoken-file: ${secret}`;
    expect(await problems(reading)).toBe('');
    const team = join(host.folder, 'team');
    mkdirSync(team, 0o755);
    symlinkSync(host.file, join(team, 'link.yaml'));
    symlinkSync(secret, join(team, 'env'));
    give(team, 'daemon');
    expect(await problems(VALID, join(team, 'link.yaml'))).toContain('could replace it');
    for (const key of ['    environment-file', 'token-file', 'tls-ca'])
      expect(await problems(`${VALID}${key}: ${team}/env`)).toContain('could replace it');

    give(host.file, 'daemon');
    expect(await problems(reading)).toMatch(
      /token-file: cannot read .*denied\n.*environment-file: cannot read .*denied/,
    );
    for (const text of [
      VALID.replace('daemon', 'root'),
      VALID.replace('daemon', 'bin'),
      `${VALID}user: bin`,
    ]) {
      expect(await problems(text)).toContain('the file belongs to daemon');
    }
    expect(await problems(`${VALID}    groups: [root]`)).toContain('not a member');
    expect(await problems(`${VALID}token-file: /dev/zero`)).toContain('larger than 1 MiB');
    chmodSync(secret, 0o644);
    expect(await problems(reading.replace('    as: daemon\n', ''))).toBe('');
  });

  it("is checked by programs outside the session of the caller's terminal", async () => {
    const [pid, , , , , session] = String(await outputOf(['/bin/cat', '/proc/self/stat'])).split(' ');
    expect(session).toBe(pid);
  });

  it('gives the exit code 2 in "check" and at the start', async () => {
    const [check, start, status] = await Promise.all([
      host.cli('check', '--config', host.write('a.yaml', running('/no/such'))),
      host.cli('--config', host.write('b.yaml', running('cat'))),
      host.cli('status'),
    ]);
    expect(check).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('a.yaml:3: functions.f.run: as daemon: cannot execute'),
    });
    expect(start).toMatchObject({ code: 2, stderr: expect.stringContaining('b.yaml:3: ') });
    expect(status).toMatchObject({ code: 4, stderr: expect.stringContaining('no agent answers') });
  });

  it('has a schema whose keys are all in the manual', async () => {
    const keys: string[] = [];
    JSON.parse((await host.cli('schema')).stdout, (key, value) => {
      if (key === 'properties') keys.push(...Object.keys(value));
      return value;
    });
    expect(keys).toEqual(expect.arrayContaining(['endpoints', 'run', 'memory', 'age']));
    const manual = readFileSync(join(ROOT, 'docs/reference/agent-file.md'), 'utf8');
    expect(keys.filter((key) => !manual.includes(`\`${key}\``))).toEqual([]);
  });
});
