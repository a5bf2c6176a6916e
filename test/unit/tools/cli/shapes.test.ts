import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { clusterJson, contentJson, scheduleJson } from '../../../../src/shared/model/json-shapes.js';
import { failureOf } from '../../../../src/tools/agent/process/exit-failure.js';
import { table } from '../../../../src/tools/cli/context.js';
import { dateTime } from '../../../../src/tools/cli/flags/local-time.js';
import { duration, metadataEntry, someOf, wholeNumber } from '../../../../src/tools/cli/flags/values.js';
import { readPayload } from '../../../../src/tools/cli/read-payload.js';
import { testContext } from './context.js';

test('the JSON of "cluster status" does not change', () => {
  const json = clusterJson({
    id: 'c0ffee',
    name: 'gearmesh',
    leader: 'n1',
    term: 3,
    answeredBy: 'n1',
    joining: [],
    hashDisagreement: '',
    featureLevel: 1,
    nextFeatureLevel: 2,
    featureLevelRaiseInMs: undefined,
    featureLevelWaitsFor: ['n2 (0.1.0, supports level 1)'],
    lastBackupAt: new Date(0),
    nodes: [
      {
        name: 'n1',
        diskId: 'd1',
        role: 'leader',
        reachable: true,
        reachableSince: new Date(0),
        grpcAddress: '127.0.0.1:7730',
        httpAddress: '127.0.0.1:7732',
        peerAddress: '127.0.0.1:7731',
        version: '0.1.0',
        appliedIndex: 12,
        commitIndex: 13,
        logBytes: 14,
        stateHash: 'abc',
        stateHashIndex: 11,
        up: true,
        stalled: false,
        condition: 'serving',
        supportedFeatureLevel: 2,
        sickness: '',
        overload: 'it gets only 0.2 CPU cores from its machine',
        diskPendingMs: 50,
        stuckSlots: 51,
        diskLow: true,
      },
    ],
  });
  expect(json).toEqual({
    cluster: 'gearmesh',
    cluster_id: 'c0ffee',
    leader: 'n1',
    term: 3,
    hash_disagreement: null,
    joining: [],
    feature_level: 1,
    next_feature_level: 2,
    feature_level_raise_in_ms: null,
    feature_level_waits_for: ['n2 (0.1.0, supports level 1)'],
    last_backup_at: '1970-01-01T00:00:00.000Z',
    nodes: [
      {
        id: 'n1',
        role: 'leader',
        reachable: true,
        reachable_since: '1970-01-01T00:00:00.000Z',
        up: true,
        stalled: false,
        applied_index: 12,
        commit_index: 13,
        state_hash: 'abc',
        state_hash_index: 11,
        log_bytes: 14,
        grpc: '127.0.0.1:7730',
        peer: '127.0.0.1:7731',
        http: '127.0.0.1:7732',
        version: '0.1.0',
        disk_id: 'd1',
        condition: 'serving',
        supported_feature_level: 2,
        sickness: null,
        overload: 'it gets only 0.2 CPU cores from its machine',
        disk_pending_ms: 50,
        erased_before: null,
        erasure_obstacle: null,
        stuck_slots: 51,
        disk_low: true,
      },
    ],
  });
});

test('the JSON of a cluster without a leader has null in the field "leader"', () => {
  const leaderless = {
    ...{
      id: '',
      name: '',
      leader: '',
      term: 0,
      answeredBy: 'n1',
      joining: [],
      hashDisagreement: '',
      nodes: [],
    },
    ...{ featureLevel: 1, nextFeatureLevel: 1, featureLevelRaiseInMs: undefined, featureLevelWaitsFor: [] },
    lastBackupAt: undefined,
  };
  expect(clusterJson(leaderless)).toMatchObject({ leader: null });
});

test('content is text if it is valid UTF-8, otherwise base 64', () => {
  expect(contentJson('result', Buffer.from('Grüße'))).toEqual({ result: 'Grüße' });
  expect(contentJson('result', Uint8Array.of(0xff, 0x00))).toEqual({ result_base64: '/wA=' });
});

test('a table has columns of the necessary width, with numbers aligned to the right', () => {
  expect(
    table(
      ['name', 'n'],
      [
        ['a', 1],
        ['longer', 100],
      ],
    ),
  ).toBe('name      n\na         1\nlonger  100');
  expect(table(['name', 'n'], [])).toBe('name  n');
});

describe('the payload', () => {
  const read = async (stdin: string, argument?: string, file?: string): Promise<string> => {
    const payload = readPayload(testContext({ stdin }).context, argument, file);
    if (typeof payload === 'string') return payload;
    if (payload instanceof Uint8Array) return Buffer.from(payload).toString();
    const chunks: Uint8Array[] = [];
    const stream = typeof payload === 'function' ? payload() : payload;
    for await (const chunk of stream) chunks.push(Buffer.from(chunk as Uint8Array));
    return Buffer.concat(chunks).toString();
  };

  test('is the argument, the file or standard input', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'gearmesh-payload-'));
    writeFileSync(join(directory, 'f'), 'from file');
    expect(await read('from stdin', 'from argument')).toBe('from argument');
    expect(await read('from stdin', undefined, join(directory, 'f'))).toBe('from file');
    expect(await read('from stdin', '-')).toBe('from stdin');
    expect(await read('from stdin', undefined, '-')).toBe('from stdin');
    expect(await read('from stdin')).toBe('from stdin');
    for (const wrong of [directory, join(directory, 'nothing')]) {
      await expect(read('', undefined, wrong)).rejects.toMatchObject({ exit: 'USAGE' });
    }
    rmSync(directory, { recursive: true });
  });

  test('is empty if standard input is a terminal', async () => {
    const { context } = testContext({ stdin: 'never read' });
    const terminal = { ...context, stdin: Object.assign(context.stdin, { isTTY: true }) };
    expect(readPayload(terminal, undefined, undefined)).toHaveLength(0);
  });
});

test('values of flags are parsed and validated', () => {
  expect(duration('2m')).toBe(120_000);
  expect(duration('2min')).toBe(120_000);
  expect(() => duration('2 weeks')).toThrow('a duration with a unit');
  expect(wholeNumber(1, 9)('9')).toBe(9);
  expect(() => wholeNumber(1, 9)('10')).toThrow('from 1 to 9');
  expect(() => wholeNumber(1, 9)('1.5')).toThrow('from 1 to 9');
  expect(dateTime('2030-01-31T12:00:00Z').getTime()).toBe(1_896_091_200_000);
  expect(someOf('a', 'b')('a, b', ['b'])).toEqual(['b', 'a', 'b']);
  expect(metadataEntry('a=b=c', { x: 'y' })).toEqual({ x: 'y', a: 'b=c' });
});

test('a failed command gives the job an error code and a message', () => {
  const run = { code: 1, signal: null, errorTail: '' };
  expect(failureOf(run)).toEqual({ code: 'EXIT_1', message: 'exit code 1' });
  expect(failureOf({ ...run, errorTail: 'no such file' })).toEqual({
    code: 'EXIT_1',
    message: 'no such file',
  });
  expect(failureOf({ ...run, code: null, signal: 'SIGKILL' })).toEqual({
    code: 'SIGKILL',
    message: 'ended by SIGKILL',
  });
});

test('the JSON of "schedules get" does not change', () => {
  const schedule = {
    id: 's',
    namespace: 'default',
    calendar: { minute: '30', hour: '6', dayOfMonth: '*', month: '*', dayOfWeek: '0' },
    function: 'f',
    priority: 'normal',
    payload: Buffer.from('p'),
    payloadSize: 1,
    contentType: 'text/plain',
    metadata: { k: 'v' },
    traceparent: '',
    uniqueKey: 'u',
    retry: undefined,
    runTimeoutMs: undefined,
    resultRetentionMs: undefined,
    createdAt: new Date(0),
    nextAt: new Date(60_000),
    lastAt: undefined,
    fired: 1,
    coalesced: 2,
    skipped: 3,
    skippedBy: 'limits.jobs-max',
    timing: undefined,
    paused: false,
    key: 'k',
    missed: 4,
    overlapped: 5,
    backfillPending: 6,
    jitterDelayMs: 7,
    lastJobId: 'j',
    set: 'shop',
    name: 'nightly',
    gearmanHandle: 'H:test:1',
    revision: 'r',
  } as const;
  const basic = {
    id: 's',
    namespace: 'default',
    function: 'f',
    calendar: { minute: '30', hour: '6', day_of_month: '*', month: '*', day_of_week: '0' },
    priority: 'normal',
    unique_key: 'u',
    max_attempts: null,
    at_most_once: false,
    created_at: '1970-01-01T00:00:00.000Z',
    next_at: '1970-01-01T00:01:00.000Z',
    last_at: null,
    fired: 1,
    coalesced: 2,
    skipped: 3,
    skipped_by: 'limits.jobs-max',
    timing: null,
    paused: false,
    key: 'k',
    missed: 4,
    overlapped: 5,
    backfill_pending: 6,
    jitter_delay_ms: 7,
    last_job_id: 'j',
    set: 'shop',
    name: 'nightly',
    metadata: { k: 'v' },
    content_type: 'text/plain',
    payload_size: 1,
    gearman_handle: 'H:test:1',
    revision: 'r',
  };
  expect(scheduleJson(schedule, false)).toEqual(basic);
  expect(scheduleJson(schedule, true)).toEqual({ ...basic, payload: 'p' });
});
