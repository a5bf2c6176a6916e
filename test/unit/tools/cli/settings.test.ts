/** Tests of `gearmesh cluster settings`, connected to a real gRPC server with a fake node. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { REPLICATED } from '../../../../src/server/config/index.js';
import { standInCluster } from '../../releases/stand-ins.js';
import { type GrpcFixture, startGrpcFixture } from '../../server/api/grpc/harness.js';
import { gearmesh } from './context.js';

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture();
});
afterEach(() => fixture.stop());

const settings = (...args: string[]) =>
  gearmesh(['cluster', 'settings', ...args, '--endpoint', fixture.server.address]);
const changes = () => fixture.node.calls.filter(([verb]) => verb === 'changeSettings');

describe('gearmesh cluster settings get', () => {
  test('shows every replicated setting with its value and default', async () => {
    Object.assign(fixture.node.settingsNow, {
      retentionMs: 600_000,
      jitterPermille: 300,
      blobBytesMax: 2 ** 20,
    });
    const { code, out } = await settings('get');
    expect(code).toBe(0);
    const rows = out.trimEnd().split('\n');
    expect(rows.map((row) => row.split(' ')[0])).toEqual(['setting', ...REPLICATED.map(({ name }) => name)]);
    expect(rows).toContainEqual(expect.stringMatching(/^jobs\.retention-ms +10m +1d$/));
    expect(rows).toContainEqual(expect.stringMatching(/^retry\.jitter-permille +300 +200$/));
    expect(rows).toContainEqual(expect.stringMatching(/^limits\.blob-bytes-max +1MiB +64MiB$/));
    expect(out).not.toContain('unknown');
  });

  test.each(['limits.jobs-max', 'limits-jobs-max', '--limits-jobs-max'])(
    'shows a setting by the name %s',
    async (name) => {
      // After "--", an argument may begin with dashes.
      const args = ['cluster', 'settings', 'get', '--endpoint', fixture.server.address, '--', name];
      expect(await gearmesh(args)).toEqual({ code: 0, out: '20000000\n', err: '' });
    },
  );

  test('prints numbers in the unit of the setting as JSON', async () => {
    const { out } = await settings('get', 'retry.multiplier-permille', '--json');
    const expected = { name: 'retry.multiplier-permille', value: 2_000, default: 2_000, unit: 'permille' };
    expect(JSON.parse(out)).toEqual({ settings: [expected] });
  });
});

describe('gearmesh cluster settings set', () => {
  test('changes all settings in one call', async () => {
    const done = await settings(
      'set',
      'jobs.retention-ms=10min',
      'retry.jitter-permille=0',
      'limits-jobs-max=7',
    );
    expect(done).toEqual({
      code: 0,
      out: 'jobs.retention-ms is 10m, was 1m\nretry.jitter-permille is 0, was 200\nlimits.jobs-max is 7, was 20000000\n',
      err: '',
    });
    expect(changes()).toEqual([['changeSettings', { retentionMs: 600_000, jitterPermille: 0, jobsMax: 7 }]]);
  });

  test('changes nothing if one value is invalid, and reports all problems', async () => {
    const done = await settings(
      'set',
      'limits.functions-max=5',
      'limits.job-max=5',
      'jobs.retention-ms=soon',
      'data-dir=/x',
      'retry.max-attempts',
      'limits.functions-max=6',
    );
    expect(done).toMatchObject({ code: 2, out: '' });
    for (const text of [
      'unknown cluster setting limits.job-max: did you mean limits.jobs-max?',
      'jobs.retention-ms = "soon": expected a duration from 0ms to 365d',
      'data-dir is a setting of each node',
      'expected retry.max-attempts=VALUE',
      'limits.functions-max is given twice',
    ]) {
      expect(done.err).toContain(text);
    }
    expect(changes()).toEqual([]);
  });

  test('reports the setting that the cluster rejects', async () => {
    const done = await settings('set', 'jobs.dedupe-window-ms=30s', 'limits.jobs-max=7');
    expect(done).toMatchObject({ code: 2, out: '' });
    expect(done.err).toContain('jobs.dedupe-window-min-ms: must not be longer than jobs.dedupe-window-ms');
    expect(changes()).toEqual([]);
  });

  test('reports a feature level that is too low', async () => {
    fixture.node.answers.changeSettings = async () => {
      const message = 'the setting attempts_kept needs feature level 11, the cluster uses level 10';
      throw new GearmeshError('WRONG_STATE', { message });
    };
    const done = await settings('set', 'retry.attempts-kept=3');
    expect(done).toMatchObject({ code: 7, out: '' });
    expect(done.err).toContain('the setting retry.attempts-kept needs feature level 11');
  });

  test('changes nothing if the node does not know one of the settings', async () => {
    // Such a node would ignore retry.attempts-kept and change limits.jobs-max. The stand-in does not implement
    // ChangeSettings, so an attempt to change anything would cause a different error.
    const old = await standInCluster();
    const args = ['retry.attempts-kept=3', 'limits.jobs-max=7', '--endpoint', old.address];
    const done = await gearmesh(['cluster', 'settings', 'set', ...args]);
    old.close();
    expect(done).toMatchObject({ code: 7, out: '' });
    expect(done.err).toContain(
      'retry.attempts-kept: the node that answered runs a version without this setting',
    );
  });
});

test('gearmesh server --check warns about unknown variables', async () => {
  const done = await gearmesh(['server', '--check'], { environment: { GEARMESH_HOME: '/x' } });
  expect(done).toEqual({
    code: 0,
    out: 'the settings are valid\n',
    err: 'warning: unknown environment variable GEARMESH_HOME\n',
  });
});

test.each<Record<string, string>>([{}, { GEARMESH_DATA_DIR: 'elsewhere' }])(
  'gearmesh server creates no relative data directory from the environment %j',
  async (environment) => {
    const done = await gearmesh(['server'], { environment });
    expect(done).toMatchObject({ code: 2, err: expect.stringMatching(/data-dir: .* does not exist/) });
  },
);
