import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { flagOf, OPTIONS } from '../../../../src/server/config/index.js';
import { EXIT_CODES } from '../../../../src/shared/base/exit-codes.js';
import type { CliCommand } from '../../../../src/tools/cli/command.js';
import { cliPage } from '../../../../src/tools/cli/docs.js';
import { program } from '../../../../src/tools/cli/program.js';
import { gearmesh, testContext } from './context.js';

/** Returns the command and all of its subcommands, with their names. */
function every(
  each: CliCommand,
  path: readonly string[] = [],
): { path: readonly string[]; command: CliCommand }[] {
  return [
    { path, command: each },
    ...(each.commands as readonly CliCommand[]).flatMap((c) => every(c, [...path, c.name()])),
  ];
}

const commands = every(await program(testContext().context));
const page = await cliPage();

test('the list of commands is complete', () => {
  expect(commands.map((c) => c.path.join(' '))).toEqual([
    '',
    'server',
    'dev',
    'demo',
    'submit',
    'work',
    'agent',
    'agent check',
    'agent status',
    'agent reload',
    'agent update',
    'agent start',
    'agent stop',
    'agent restart',
    'agent schema',
    'status',
    'top',
    'jobs',
    'jobs list',
    'jobs get',
    'jobs explain',
    'jobs watch',
    'jobs failures',
    'jobs update',
    'jobs signal',
    'jobs send',
    'jobs send-or-start',
    'jobs cancel',
    'jobs retry',
    'jobs acknowledge',
    'jobs delete',
    'jobs erase',
    'jobs move',
    'jobs export',
    'jobs import',
    'groups',
    'groups list',
    'groups get',
    'groups wait',
    'groups create',
    'groups close',
    'groups cancel',
    'groups delete',
    'queues',
    'queues list',
    'queues get',
    'queues defaults',
    'queues limit',
    'queues keys',
    'queues key',
    'queues pause',
    'queues resume',
    'queues purge',
    'queues drop',
    'workers',
    'workers list',
    'workers drain',
    'workers resume',
    'limits',
    'limits set',
    'limits list',
    'limits delete',
    'namespaces',
    'namespaces list',
    'namespaces limit',
    'schedules',
    'schedules list',
    'schedules get',
    'schedules apply',
    'schedules preview',
    'schedules create',
    'schedules update',
    'schedules pause',
    'schedules resume',
    'schedules trigger',
    'schedules backfill',
    'schedules delete',
    'apply',
    'export',
    'outbox',
    'outbox schema',
    'outbox relay',
    'outbox status',
    'cluster',
    'cluster status',
    'cluster transfer',
    'cluster add',
    'cluster remove',
    'cluster promote',
    'cluster replace',
    'cluster recover',
    'cluster can-restart',
    'cluster upgrade',
    'cluster erase',
    'cluster settings',
    'cluster settings get',
    'cluster settings set',
    'doctor',
    'backup',
    'backup create',
    'backup follow',
    'backup list',
    'backup verify',
    'backup prune',
    'backup restore',
    'access',
    'access secret',
    'access token',
    'access token create',
    'access token rotate',
    'access token revoke',
    'access token list',
    'access grant',
    'access ungrant',
    'access grants',
    'access enforce',
    'access whoami',
    'access audit',
    'access audit verify',
    'whoami',
    'certs',
    'certs create',
    'certs show',
    'import',
    'import gearmand',
    'import crontab',
    'import supervisord',
    'bench',
    'completion',
    'version',
  ]);
});

describe.each(commands.map(({ path, command }) => [['gearmesh', ...path].join(' '), path, command] as const))(
  '%s',
  (name, path, command) => {
    test('--help contains the description and the examples', async () => {
      const { code, out, err } = await gearmesh([...path, '--help']);
      expect(code).toBe(0);
      expect(err).toBe('');
      expect(out).toContain(command.description().split(' ').slice(0, 4).join(' '));
      expect(command.examples.length).toBeGreaterThan(0);
      for (const { line } of command.examples) {
        expect(line).toContain('gearmesh');
        expect(out).toContain(line);
      }
    });

    test('the examples contain only existing commands and flags', () => {
      for (const { line } of command.examples) {
        const own = line.slice(line.indexOf('gearmesh') + 'gearmesh '.length);
        const words = own.split(/ -- |[)|>]/)[0]!.split(/\s+/);
        let at = commands[0]!.command;
        for (const word of words) {
          const child = (at.commands as readonly CliCommand[]).find((c) => c.name() === word);
          if (child === undefined) break;
          at = child;
        }
        const known = at.options.flatMap((o) => [o.long, o.short]);
        for (const word of words.filter((w) => w.startsWith('--')))
          expect(known, `${name}: ${line}`).toContain(word);
      }
    });

    test('every option and argument has a description that is a sentence', () => {
      for (const option of command.options) expect(option.description, option.flags).toMatch(/[.)]$/);
      for (const argument of command.registeredArguments) expect(argument.description).toMatch(/\.$/);
    });

    test('an unknown flag is a usage error', async () => {
      const { code, out, err } = await gearmesh([...path, '--no-such-flag']);
      expect(code).toBe(EXIT_CODES.USAGE.code);
      expect(out).toBe('');
      expect(err).toContain('unknown option');
    });
  },
);

test('"gearmesh help" supports subcommands at any level', async () => {
  for (const path of [['jobs'], ['jobs', 'list'], ['cluster', 'settings', 'get']]) {
    expect(await gearmesh(['help', ...path])).toEqual(await gearmesh([...path, '--help']));
  }
});

test.each([
  ['throttle', ['throttle', '--help']],
  ['throttle', ['help', 'throttle']],
  ['throttle', ['queues', 'throttle', 'reverse']],
  ['throttle', ['queues', 'throttle', '--help']],
  ['throttle', ['queues', 'throttle', 'reverse', '-h']],
  ['unset', ['help', 'cluster', 'settings', 'unset']],
])('the unknown command "%s" is a usage error in %j', async (name, args) => {
  const { code, out, err } = await gearmesh(args);
  expect(code).toBe(EXIT_CODES.USAGE.code);
  expect(out).toBe('');
  expect(err).toContain(`unknown command '${name}'`);
});

test('every setting is a flag of the server', async () => {
  const { out } = await gearmesh(['server', '--help']);
  for (const key of Object.keys(OPTIONS)) expect(out).toContain(`${flagOf(key)} `);
});

test('docs/reference/cli.md contains every command and every exit code', () => {
  for (const { path, command } of commands) {
    if (command.commands.length === 0) expect(page).toContain(`## \`gearmesh ${path.join(' ')}\``);
  }
  for (const { code, meaning } of Object.values(EXIT_CODES))
    expect(page).toContain(`| ${code} | ${meaning} |`);
});

test.each(['bash', 'zsh', 'fish'])('the completion for %s contains commands and flags', async (shell) => {
  const { code, out } = await gearmesh(['completion', shell]);
  expect(code).toBe(0);
  for (const word of ['transfer', 'purge', 'snapshot-log-bytes', 'unique']) expect(out).toContain(word);
});

test('docs/reference/cli.md describes common flags once, and a command that has a subcommand', () => {
  for (const text of ['| `--token-file <FILE>`', '| `-e, --endpoint', '## `gearmesh access audit`']) {
    expect(page.split(text), text).toHaveLength(2);
  }
});

test.each([
  ['access token ro', 'rotate'],
  ['access token rotate a --tok', '--token-file'],
  ['access grant token:a sub', 'submitter'],
])('bash completes "%s" to %s', async (words, expected) => {
  const { out } = await gearmesh(['completion', 'bash']);
  const ask = `COMP_WORDS=(gearmesh ${words}); COMP_CWORD=${words.split(' ').length}; _gearmesh; echo "\${COMPREPLY[@]}"`;
  expect(execFileSync('bash', { input: out + ask, encoding: 'utf8' })).toBe(`${expected}\n`);
});

test('docs/reference/cli.md shows defaults as users write them, and no empty ones', () => {
  expect(page).toContain(
    '| `--kill-grace <DURATION>` | Time between SIGTERM and SIGKILL when a command is stopped. Default: `5s`. |',
  );
  expect(page).not.toContain('Default: ``');
});

test('the completion for fish knows which flags have values, and which values are paths', async () => {
  const { out } = await gearmesh(['completion', 'fish']);
  const flag = (name: string): string => out.split('\n').find((line) => line.includes(` -l ${name} `)) ?? '';
  expect(flag('file')).toContain(' -l file -r -F -d ');
  expect(flag('data-dir')).toContain(' -l data-dir -r -F -d ');
  expect(flag('unique')).toContain(' -l unique -r -f -d ');
  expect(flag('wait')).toContain(' -l wait -d ');
});

test('the help of "dev" contains all ports of a node', async () => {
  expect((await gearmesh(['dev', '--help'])).out).toMatch(
    /7730 \(gRPC\), 7731 \(peers\),\s+7732 \(HTTP\) and 7733 \(Gearman\)/,
  );
});
