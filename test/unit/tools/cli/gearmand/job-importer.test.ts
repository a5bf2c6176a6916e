/** Goal: jobs arrive in the order in which the gearmand assigned them, including jobs with large payloads. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Client, GearmeshError, type SubmitResult } from '../../../../../src/sdk/client/index.js';
import { HEADER_BYTES, PACKET_TYPE, response } from '../../../../../src/server/api/gearman/packets.js';
import { JobImporter } from '../../../../../src/tools/cli/gearmand/job-importer.js';

/** Smallest size of a payload that is uploaded instead of being sent in a message, bytes. */
const LARGE = (256 << 10) + 1;

let gearmand: Server;
let jobs: (readonly [fn: string, payload: Buffer])[];
/** Responses to the next `show jobs` commands. After the last one, the response is invalid, so that the import fails. */
let jobLists: string[];

beforeEach(async () => {
  let number = 0;
  jobLists = [];
  gearmand = createServer((socket: Socket) => {
    let received = Buffer.alloc(0);
    socket.on('error', () => {});
    socket.on('data', (bytes: Buffer) => {
      if (bytes.toString('latin1').startsWith('show jobs')) {
        socket.write(`${jobLists.shift() ?? 'unexpected request\n'}.\n`);
        return;
      }
      received = Buffer.concat([received, bytes]);
      while (received.length >= HEADER_BYTES) {
        const size = received.readUInt32BE(8);
        if (received.length < HEADER_BYTES + size) return;
        const type = received.readUInt32BE(4);
        received = received.subarray(HEADER_BYTES + size);
        if (type === PACKET_TYPE.ECHO_REQ) socket.write(response(PACKET_TYPE.ECHO_RES, ['']));
        if (type !== PACKET_TYPE.GRAB_JOB_ALL) continue;
        const job = jobs.shift();
        socket.write(
          job === undefined
            ? response(PACKET_TYPE.NO_JOB)
            : response(PACKET_TYPE.JOB_ASSIGN_UNIQ, [`H:old:${++number}`, job[0], '', job[1]]),
        );
      }
    });
  }).listen(0, '127.0.0.1');
  await once(gearmand, 'listening');
});

afterEach(() => {
  gearmand.close();
});

interface Submitted {
  /** Function and number of the job, e.g. `a1`, or `run a1` for a foreground job. */
  readonly label: string;
  readonly accept: () => void;
  readonly refuse: (error: GearmeshError) => void;
}

/** Starts an import into a cluster whose responses are controlled by the test. The parameters describe its first job list. */
function startImport(foreground: readonly string[] = [], lastNumber = Infinity) {
  const submitted: Submitted[] = [];
  const submit = (fn: string, payload: Buffer) =>
    new Promise<SubmitResult>((resolve, refuse) => {
      const accept = (): void => resolve({ disposition: 'created' } as SubmitResult);
      submitted.push({ label: `${fn}${payload[0]}`, accept, refuse });
    });
  const run = (fn: string, payload: Buffer) => {
    submitted.push({ label: `run ${fn}${payload[0]}`, accept: () => {}, refuse: () => {} });
    throw new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', 'a run of a test');
  };
  const importer = new JobImporter({
    address: `127.0.0.1:${(gearmand.address() as AddressInfo).port}`,
    client: { submit, run } as unknown as Client,
    instance: 'l',
    functions: ['a', 'b'],
    jobList: { count: 0, foreground: new Set(foreground), lost: new Set(), lastNumber },
    importedJobs: new Map(),
    follow: false,
    signal: new AbortController().signal,
    refused: () => {},
  });
  /** Waits for `count` submissions, then 20 more turns for unexpected ones. Returns the labels of all submissions. */
  const until = async (count: number): Promise<string[]> => {
    while (submitted.length < count) await new Promise(setImmediate);
    for (let i = 0; i < 20; i++) await new Promise(setImmediate);
    return submitted.map(({ label }) => label);
  };
  return { done: importer.run(), counts: importer.counts, submitted, until };
}

const job = (fn: string, number: number, size: number) => [fn, Buffer.alloc(size, number)] as const;

it('submits a large job only while no other job of its function is being submitted', async () => {
  jobs = [job('a', 1, 10), job('a', 2, LARGE), job('a', 3, 10), job('b', 4, 10)];
  const { done, submitted, until, counts } = startImport();
  expect(await until(2)).toEqual(['a1', 'b4']);
  submitted[0]!.accept();
  expect(await until(3)).toEqual(['a1', 'b4', 'a2']);
  submitted[2]!.accept();
  expect(await until(4)).toEqual(['a1', 'b4', 'a2', 'a3']);
  submitted[1]!.accept();
  submitted[3]!.accept();
  await done;
  expect(counts.imported).toBe(4);
});

it('runs a foreground job only after the large job before it is accepted', async () => {
  jobs = [job('a', 1, LARGE), job('a', 2, 10)];
  const { done, submitted, until } = startImport(['H:old:2']);
  expect(await until(1)).toEqual(['a1']);
  submitted[0]!.accept();
  expect(await until(2)).toEqual(['a1', 'run a2']);
  await done;
});

it('leaves jobs in the gearmand if an earlier job of the function could not be submitted', async () => {
  jobs = [job('a', 1, LARGE), job('a', 2, 10), job('a', 3, 10)];
  const { done, submitted, until, counts } = startImport();
  expect(await until(1)).toEqual(['a1']);
  submitted[0]!.refuse(new GearmeshError('UNAVAILABLE', 'NO_LEADER', 'no leader'));
  await expect(done).rejects.toMatchObject({ reason: 'NO_LEADER' });
  expect([submitted.length, counts.imported]).toEqual([1, 0]);
});

it('continues if the newest assigned job has disappeared from the job list', async () => {
  jobs = [job('a', 1, 10)];
  jobLists = [''];
  const { done, submitted, until } = startImport([], 0);
  expect(await Promise.race([until(1), done])).toEqual(['a1']);
  submitted[0]!.accept();
  await done;
});

it('recognizes a foreground job that was assigned while the job list was being read', async () => {
  jobs = [job('a', 1, 10), job('a', 2, 10)];
  jobLists = ['H:old:1\t0\t0\t1\n', 'H:old:1\t0\t0\t1\nH:old:2\t0\t0\t0\n'];
  const { done, submitted, until } = startImport([], 0);
  expect(await Promise.race([until(2), done])).toEqual(['a1', 'run a2']);
  submitted[0]!.accept();
  await done;
});
