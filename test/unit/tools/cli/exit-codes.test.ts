import { describe, expect, test } from 'vitest';
import { ERRORS } from '../../../../src/cluster/state/errors.js';
import { GearmeshError, PayloadLostError } from '../../../../src/sdk/client/index.js';
import { EXIT_CODES } from '../../../../src/shared/base/exit-codes.js';
import { launcherFlags } from '../../../../src/tools/agent/launcher/arguments.js';
import { cliError, EXIT_OF_REASON } from '../../../../src/tools/cli/cluster/cluster-client.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { gearmesh } from './context.js';

useSteadyTime();

/** Flags for an endpoint that refuses connections: port 1 is privileged and unused. */
const UNREACHABLE = ['--endpoint', '127.0.0.1:1', '--timeout', '200ms'];

test('the exit codes are unique and never change', () => {
  const codes = Object.values(EXIT_CODES).map((e) => e.code);
  expect(new Set(codes).size).toBe(codes.length);
  expect(codes).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 70, 130, 143]);
});

test('every reason of the table of errors has an exit code', () => {
  for (const reason of Object.keys(ERRORS)) expect(Object.keys(EXIT_OF_REASON)).toContain(reason);
});

test.each(Object.entries(EXIT_OF_REASON))('%s ends with %s', (reason, exit) => {
  expect(cliError(new GearmeshError('UNKNOWN', reason, 'text')).exit).toBe(exit);
});

test('an unknown outcome never has the exit code that promises that nothing was changed', () => {
  const error = new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'text', { outcome: 'UNKNOWN' });
  expect(cliError(error).exit).toBe('UNKNOWN');
});

test('a lost upload names a cure that the command has', () => {
  const lost = new PayloadLostError(new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'dropped'));
  expect(cliError(lost)).toMatchObject({ message: 'dropped', hint: expect.stringContaining('--file') });
});

test('an unknown reason of a newer server has the exit code of a failure', () => {
  expect(cliError(new GearmeshError('INTERNAL', 'BRAND_NEW', 'text')).exit).toBe('FAILED');
});

test('the hint contains invalid fields and limits', () => {
  const fields = new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', 'text', {
    violations: [{ field: 'job.function', description: 'is empty' }],
  });
  expect(cliError(fields).hint).toBe('job.function: is empty');
  const limit = new GearmeshError('RESOURCE_EXHAUSTED', 'LIMIT_REACHED', 'text', {
    metadata: { limit: 'limits.jobs-max', value: '5' },
  });
  expect(cliError(limit).hint).toBe('limit limits.jobs-max = 5');
});

describe('command lines', () => {
  test.each([
    [['cluster', 'status', ...UNREACHABLE], 4],
    [['queues', 'list', ...UNREACHABLE], 4],
    [['schedules', 'list', ...UNREACHABLE], 4],
    [['schedules', 'list', '--limit', '0'], 2],
    [['schedules', 'get'], 2],
    [['submit', 'f', 'x', ...UNREACHABLE], 4],
    [['submit', 'f', 'x', '--wait', ...UNREACHABLE], 4],
    [['submit'], 2],
    [['submit', 'f', 'x', '--wait', '--background'], 2],
    [['submit', 'f', 'x', '--file', 'y'], 2],
    [['submit', 'f', '--file', '/nowhere/at-all'], 2],
    [['submit', 'f', '--priority', 'highest'], 2],
    [['submit', 'f', '--delay', 'soon'], 2],
    [['submit', 'f', '--at', 'tomorrow-ish'], 2],
    [['submit', 'f', '--meta', 'novalue'], 2],
    [['jobs', 'list', '--limit', '0'], 2],
    [['queues', 'purge', 'f', '--state', 'running'], 2],
    [['no-such-command'], 2],
    [['server', '--listen-grpc', '0.0.0.0:7730', '--check'], 2],
    [['server', '--check'], 0],
    [['dev', '--nodes', '0'], 2],
    [['version'], 0],
    [['--version'], 0],
  ])('gearmesh %j ends with %i', async (args, code) => {
    const done = await gearmesh(args);
    expect(done.code, done.err).toBe(code);
    if (code !== 0) {
      expect(done.out).toBe('');
      expect(done.err).not.toBe('');
    }
  });

  test('an unreachable cluster causes a message with the address and a remedy', async () => {
    const { err } = await gearmesh(['queues', 'list', ...UNREACHABLE]);
    expect(err).toContain('127.0.0.1:1');
    expect(err).toContain('gearmesh dev');
  });

  test.each([
    ['a read', ['queues', 'list']],
    ['a submission', ['submit', 'f', 'x']],
  ])(
    '%s without --timeout prints the address that it tries, and fails early if the cluster is unreachable',
    async (_, args) => {
      // Longer than the wait for a node that restarts, and much shorter than the default timeout of a call.
      const late = AbortSignal.timeout(20_000);
      const { code, err } = await gearmesh([...args, '--endpoint', '127.0.0.1:1'], { signal: late });
      expect(code).toBe(4);
      expect(err).toContain('trying 127.0.0.1:1 … cannot connect to 127.0.0.1:1: connection refused');
      expect(err).toContain('gearmesh: cannot connect to 127.0.0.1:1: connection refused');
    },
  );

  test('an invalid endpoint is a usage error', async () => {
    const flag = await gearmesh(['queues', 'list', '--endpoint', 'http://127.0.0.1:7730']);
    expect(flag).toMatchObject({ code: 2, out: '' });
    expect(flag.err).toContain("--endpoint: 'http://127.0.0.1:7730' is not host:port: write 127.0.0.1:7730");
    const environment = { GEARMESH_ENDPOINT: 'n1:7730,n2' };
    const variable = await gearmesh(['work', 'f', '--', process.execPath], { environment });
    expect(variable.code).toBe(2);
    expect(variable.err).toContain("GEARMESH_ENDPOINT: 'n2' is not host:port: the port is missing");
  });

  test('the endpoint can come from the environment', async () => {
    const environment = { GEARMESH_ENDPOINT: '127.0.0.1:2, 127.0.0.1:1' };
    const { code, err } = await gearmesh(['queues', 'list', '--timeout', '200ms'], { environment });
    expect(code).toBe(4);
    expect(err).toMatch(/127\.0\.0\.1:[12]/);
  });

  test('"server --check" validates settings from flags and the environment', async () => {
    const environment = { GEARMESH_HEARTBEAT_MS: '1s' };
    const { code, err } = await gearmesh(['server', '--check', '--log-level', 'loud'], { environment });
    expect(code).toBe(2);
    expect(err).toContain(
      'log-level = "loud" (from flag --log-level): expected one of debug, info, warn, error',
    );
    const other = await gearmesh(['server', '--check'], { environment });
    expect(other.err).toContain(
      'heartbeat-ms = 1000: expected at most a quarter of election-timeout-ms (400)',
    );
  });

  test('"gearmesh" accepts the args of a node from "dev --json"', async () => {
    const args = [process.execPath, '/nowhere/gearmesh.js', 'server', '--id', 'n1', '--check'];
    expect((await gearmesh(args)).code).toBe(0);
    expect((await gearmesh(['server', ...args])).code).toBe(0);
  });
});

test.each([
  ['--namespace', 'queues drop f -n _'],
  ['--namespace', 'queues pause --all -n _'],
  ['--namespace', 'submit f x -n _'],
  ['<function>', 'queues purge _'],
  ['--namespace', 'access grant cert:a viewer --namespace _'],
  ['--key', 'submit f x --key _'],
  ['--unique', 'submit f x --unique='],
  ['--function', 'jobs list --function _'],
  ['<node>', 'cluster transfer _'],
])('an empty %s is an error in "%s"', async (name, line) => {
  const words = line.split(' ').map((word) => (word === '_' ? '' : word));
  const { code, err } = await gearmesh([...words, ...UNREACHABLE]);
  expect([code, err]).toEqual([2, expect.stringMatching(`^error: .*${name} is empty`)]);
});

test('the launcher leaves an empty flag to the full command line, which rejects it', async () => {
  expect(launcherFlags(['--runtime-dir', ''])).toBeNull();
  expect((await gearmesh(['agent', '--runtime-dir', ''])).err).toContain('--runtime-dir is empty');
});
