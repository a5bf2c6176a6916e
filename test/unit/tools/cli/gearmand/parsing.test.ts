/** Goal: responses of a gearmand are parsed correctly however the stream is split, and each job gets its own id. */
import { describe, expect, it } from 'vitest';
import {
  PACKET_TYPE,
  packet,
  REQUEST_MAGIC,
  response,
} from '../../../../../src/server/api/gearman/packets.js';
import { isUlid, ulidTimeMs } from '../../../../../src/shared/common/ulid.js';
import {
  type AssignedJob,
  assignedJob,
  importId,
  jobPartOfId,
  toSubmission,
} from '../../../../../src/tools/cli/gearmand/assigned-job.js';
import { ResponseReader } from '../../../../../src/tools/cli/gearmand/connection.js';
import { handleNumber, parseJobs, parseStatus } from '../../../../../src/tools/cli/gearmand/status.js';

const job: AssignedJob = {
  handle: 'H:old:7',
  function: Buffer.from('resize'),
  unique: Buffer.from('u'),
  reducer: Buffer.alloc(0),
  payload: Buffer.from([0, 1, 255, 0]),
};

describe('responses', () => {
  it('are the same however the stream is split', () => {
    const stream = Buffer.concat([
      response(PACKET_TYPE.NO_JOB),
      response(PACKET_TYPE.JOB_ASSIGN, ['H:old:7', 'resize', job.payload]),
      response(PACKET_TYPE.ECHO_RES, [Buffer.alloc(3_000, 'e')]),
      response(PACKET_TYPE.NOOP),
    ]);
    for (const step of [1, 2, 11, 12, 13, 100, stream.length]) {
      const received: [number, Buffer][] = [];
      const reader = new ResponseReader((type, body) => received.push([type, Buffer.from(body)]));
      for (let at = 0; at < stream.length; at += step) reader.push(stream.subarray(at, at + step));
      expect(received.map(([type, body]) => [type, body.length])).toEqual([
        [PACKET_TYPE.NO_JOB, 0],
        [PACKET_TYPE.JOB_ASSIGN, 19],
        [PACKET_TYPE.ECHO_RES, 3_000],
        [PACKET_TYPE.NOOP, 0],
      ]);
      expect(assignedJob(...received[1]!)!.payload).toEqual(job.payload);
    }
  });

  it('with an invalid header are rejected', () => {
    const reader = new ResponseReader(() => {});
    expect(() => reader.push(packet(REQUEST_MAGIC, PACKET_TYPE.NOOP))).toThrow('not from a Gearman server');
    expect(() => new ResponseReader(() => {}).push(Buffer.from('HTTP/1.1 400 Bad'))).toThrow(
      'not from a Gearman server',
    );
  });
});

describe('assignments', () => {
  it('contain all fields of their packet', () => {
    const { payload } = job;
    const plain = assignedJob(
      PACKET_TYPE.JOB_ASSIGN,
      response(PACKET_TYPE.JOB_ASSIGN, ['h', 'f', payload]).subarray(12),
    )!;
    expect([plain.handle, plain.function.toString(), plain.payload]).toEqual(['h', 'f', payload]);
    expect([plain.unique.length, plain.reducer.length]).toEqual([0, 0]);
    const unique = assignedJob(
      PACKET_TYPE.JOB_ASSIGN_UNIQ,
      response(PACKET_TYPE.JOB_ASSIGN_UNIQ, ['h', 'f', 'u', payload]).subarray(12),
    )!;
    expect([unique.unique.toString(), unique.payload]).toEqual(['u', payload]);
    const all = assignedJob(
      PACKET_TYPE.JOB_ASSIGN_ALL,
      response(PACKET_TYPE.JOB_ASSIGN_ALL, ['h', 'f', '', 'sum', payload]).subarray(12),
    )!;
    expect([all.unique.length, all.reducer.toString(), all.payload]).toEqual([0, 'sum', payload]);
    expect(assignedJob(PACKET_TYPE.JOB_ASSIGN_UNIQ, Buffer.from('h\0f'))).toBeNull();
    expect(assignedJob(PACKET_TYPE.NO_JOB, Buffer.from('h\0f\0u\0r\0p'))).toBeNull();
  });

  it('are converted like jobs at the Gearman port of a node', () => {
    expect(toSubmission(job)).toEqual({ function: 'resize', uniqueKey: 'u', metadata: {} });
    expect(toSubmission({ ...job, reducer: Buffer.from('sum') })).toMatchObject({
      metadata: { 'gearman-reducer': 'sum' },
    });
    const dash = toSubmission({ ...job, unique: Buffer.from('-') });
    expect(dash).toMatchObject({ uniqueKey: expect.stringMatching(/^-[0-9a-f]{64}$/) });
    expect(toSubmission({ ...job, unique: Buffer.from([0xff]) })).toMatchObject({ uniqueKey: 'hex:ff' });
    expect(toSubmission({ ...job, function: Buffer.alloc(0) })).toContain("function's name");
    expect(toSubmission({ ...job, reducer: Buffer.alloc(300, 'x') })).toContain('its reducer');
  });
});

describe('ids', () => {
  const minute = Date.UTC(2030, 0, 31, 12, 0);

  it('are ULIDs whose time is rounded to the minute, and whose remaining part does not depend on the time', () => {
    const id = importId('OK 1', job, minute);
    expect(isUlid(id)).toBe(true);
    expect(ulidTimeMs(id)).toBe(minute);
    for (const ms of [-30_000, -1, 1, 29_999]) expect(importId('OK 1', job, minute + ms)).toBe(id);
    const later = importId('OK 1', job, minute + 30_000);
    expect(later).not.toBe(id);
    expect(jobPartOfId(later)).toBe(jobPartOfId(id));
  });

  it('differ if any field differs, even if the concatenated fields are equal', () => {
    const others: [string, AssignedJob][] = [
      ['OK 2', job],
      ['OK 1', { ...job, handle: 'H:old:8' }],
      ['OK 1', { ...job, function: Buffer.from('resizeu'), unique: Buffer.alloc(0) }],
      ['OK 1', { ...job, unique: Buffer.alloc(0), reducer: Buffer.from('u') }],
      ['OK 1', { ...job, payload: Buffer.from([0, 1, 255]) }],
    ];
    const ids = [
      importId('OK 1', job, minute),
      ...others.map(([instance, one]) => importId(instance, one, minute)),
    ];
    expect(new Set(ids.map(jobPartOfId)).size).toBe(ids.length);
  });
});

describe('lists of a gearmand', () => {
  it('contain the status of each function', () => {
    expect(parseStatus('a b\t3\t1\t2\nc\t0\t0\t0\n')).toEqual([
      { name: 'a b', total: 3, running: 1, workers: 2 },
      { name: 'c', total: 0, running: 0, workers: 0 },
    ]);
    expect(parseStatus('')).toEqual([]);
    expect(() => parseStatus('ERR UNKNOWN_COMMAND x')).toThrow('invalid line');
  });

  it('identify foreground jobs and jobs that lost a worker', () => {
    const seen = parseJobs('H:old:1\t0\t0\t1\nH:old:12\t2\t0\t1\nH:old:3\t0\t0\t0\n');
    expect(seen.count).toBe(3);
    expect([...seen.foreground]).toEqual(['H:old:3']);
    expect([...seen.lost]).toEqual(['H:old:12']);
    expect(seen.lastNumber).toBe(12);
    expect(parseJobs('ERR UNKNOWN_COMMAND show').lastNumber).toBe(Infinity);
    expect(() => parseJobs('H:old:1\t0')).toThrow('invalid line');
    expect(handleNumber('without')).toBe(0);
  });
});
