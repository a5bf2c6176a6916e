import {
  closeSync,
  fdatasync as fdatasyncCallback,
  fdatasyncSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, credentials } from '@grpc/grpc-js';
import { WebSocket } from 'ws';
import { JobState } from '../../../proto/gen/gearmesh/v1/common.js';
import { Disposition, SubmitFrame, SubmitFrameResult } from '../../../proto/gen/gearmesh/v1/job.js';
import { JobIdGenerator } from '../../../src/client/submission/ulid.js';
import { CONNECTIONS, FUNCTION, IN_FLIGHT, payload } from '../bench-cluster.js';
import { ECHO, type FloorConfig } from '../children/floor-config.js';
import type { Context } from '../context.js';
import { cpuUs, median, spin } from '../gauge.js';
import { checkLimit, LIMITS } from '../limits.js';
import { Child } from '../load.js';
import { PACE_MS } from '../turn.js';

const NODES = 3;
/** Approximate number of jobs per log entry under W1's load: the jobs that arrive during one sync. */
const ENTRY_JOBS = 256;
/** Size of one job in the log, in bytes: payload, id, function name and other fields. */
const LOG_BYTES_PER_JOB = payload.length + 40;
/** Largest number of unanswered frames per follower. */
const WINDOW = 4;
/** Size of a reply to appended entries, in bytes. */
const ANSWER_BYTES = 32;
const SYNCS = 400;
const SYNC_BYTES = 4096;
const WARM_SECONDS = 1;

/** Measures the CPU time that gRPC, ws and fdatasync alone need for a job, and compares it with the limit for a job (W1). */
export async function floor({ report, options }: Context): Promise<void> {
  const spinBefore = spin();
  const seconds = Math.min(2, options.seconds);
  const grpc = await measured('grpc', seconds, resultFrame().length, (port, forSeconds) =>
    echoGrpc(port, forSeconds),
  );
  const ws = await measured('ws', seconds, ANSWER_BYTES, (port, forSeconds) => echoWs(port, forSeconds));
  const sync = await syncs();
  const grpcJob = { server: grpc.serverUs / IN_FLIGHT, client: grpc.clientUs / IN_FLIGHT };
  // Sender and receiver of a ws frame are nodes, so the CPU time of both counts. Each job is sent to two followers. With clients
  // at all nodes, two of three jobs are also forwarded from a follower to the leader.
  const wsJob = ((ws.serverUs + ws.clientUs) / ENTRY_JOBS) * (NODES - 1 + (NODES - 1) / NODES);
  const syncJob = (sync.cpuUs / ENTRY_JOBS) * NODES;
  const floorUs = grpcJob.server + wsJob + syncJob;
  const budget = LIMITS.W1!.find(({ figure }) => figure === 'serversUs')!;
  const { limit } = checkLimit(budget, { serversUs: floorUs });
  report.add(
    'floor',
    `bare gRPC stream, messages of ${IN_FLIGHT} jobs (${submitFrame().length} bytes): ${grpc.serverUs.toFixed(1)} µs per message at the server, ` +
      `${grpc.clientUs.toFixed(1)} at the client, ${grpcJob.server.toFixed(2)} and ${grpcJob.client.toFixed(2)} µs per job; ` +
      `bare ws, frames of ${ENTRY_JOBS} jobs (${ENTRY_JOBS * LOG_BYTES_PER_JOB} bytes): ${ws.clientUs.toFixed(1)} µs to send one, ${ws.serverUs.toFixed(1)} to get it, ` +
      `${(((ws.serverUs + ws.clientUs) / (ENTRY_JOBS * LOG_BYTES_PER_JOB)) * 1_000).toFixed(2)} ns per byte; ` +
      `fdatasync of ${SYNC_BYTES} bytes, every ${PACE_MS} ms: ${sync.cpuUs.toFixed(1)} µs of CPU, ${sync.p50.toFixed(2)} ms`,
    {
      grpcServerUs: grpc.serverUs,
      grpcClientUs: grpc.clientUs,
      wsSendUs: ws.clientUs,
      wsReceiveUs: ws.serverUs,
      syncUs: sync.cpuUs,
      syncMs: sync.p50,
    },
    { speed: { spinBefore, spinAfter: spin() } },
  );
  report.add(
    'floor',
    `minimum CPU time per job of W1 on three nodes: gRPC ${grpcJob.server.toFixed(2)} + ws ${wsJob.toFixed(2)} + fdatasync ${syncJob.toFixed(2)} = ${floorUs.toFixed(2)} µs, ` +
      `of the ${limit} µs that a job may cost`,
    { floorUs, grpcJobUs: grpcJob.server, wsJobUs: wsJob, syncJobUs: syncJob },
  );
}

/** CPU time of one message at both ends, in microseconds. */
interface Cost {
  readonly serverUs: number;
  readonly clientUs: number;
}

async function measured(
  kind: FloorConfig['kind'],
  seconds: number,
  answerBytes: number,
  echo: (port: number, seconds: number) => Promise<number>,
): Promise<Cost> {
  const child = new Child(new URL('../children/floor-server.js', import.meta.url));
  try {
    const config: FloorConfig = { kind, answerBytes };
    const port = await child.request<number>(config);
    const warm = await echo(port, WARM_SECONDS);
    const before = cpuUs(child.pid);
    const own = process.cpuUsage();
    const messages = await echo(port, seconds);
    const { user, system } = process.cpuUsage(own);
    const serverUs = (cpuUs(child.pid) - before) / messages;
    const got = await child.request<number>({});
    if (got !== warm + messages)
      throw new Error(`${kind}: ${warm + messages} messages were answered, but the server received ${got}`);
    return { serverUs, clientUs: (user + system) / messages };
  } finally {
    child.kill();
  }
}

/** Opens as many streams as W1 has clients, each with one pending message. Returns the number of answered messages. */
async function echoGrpc(port: number, seconds: number): Promise<number> {
  const message = submitFrame();
  const end = performance.now() + seconds * 1_000;
  let answered = 0;
  const stream = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
        'grpc.use_local_subchannel_pool': 1,
      });
      const { path, requestSerialize, responseDeserialize } = ECHO;
      const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
      call.on('data', () => {
        answered++;
        if (performance.now() < end) call.write(message);
        else call.end();
      });
      call.on('error', reject);
      call.on('end', () => {
        client.close();
        resolve();
      });
      call.write(message);
    });
  await Promise.all(Array.from({ length: CONNECTIONS }, stream));
  return answered;
}

function echoWs(port: number, seconds: number): Promise<number> {
  const frame = Buffer.alloc(ENTRY_JOBS * LOG_BYTES_PER_JOB, 'x');
  const end = performance.now() + seconds * 1_000;
  let answered = 0;
  let open = 0;
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}`, {
      perMessageDeflate: false,
      // The nodes also mask their frames with zeros.
      generateMask: (mask) => mask.fill(0),
    });
    const send = (): void => {
      open++;
      socket.send(frame);
    };
    socket.on('open', () => {
      for (let i = 0; i < WINDOW; i++) send();
    });
    socket.on('message', () => {
      answered++;
      open--;
      if (performance.now() < end) send();
      else if (open === 0) socket.close();
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(answered));
  });
}

/** Measures fdatasync through the thread pool, as nodes call it, on a preallocated file at the rate of W3's jobs. */
async function syncs(): Promise<{ cpuUs: number; p50: number }> {
  const fdatasync = promisify(fdatasyncCallback);
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-gauge-'));
  const file = openSync(join(directory, 'file'), 'w');
  try {
    writeSync(file, Buffer.alloc(SYNCS * SYNC_BYTES));
    fdatasyncSync(file);
    const page = Buffer.alloc(SYNC_BYTES, 1);
    const times: number[] = [];
    let used = 0;
    for (let i = 0; i < SYNCS; i++) {
      const cpu = process.cpuUsage();
      writeSync(file, page, 0, page.length, i * SYNC_BYTES);
      const began = performance.now();
      await fdatasync(file);
      times.push(performance.now() - began);
      const { user, system } = process.cpuUsage(cpu);
      used += user + system;
      await new Promise((resolve) => setTimeout(resolve, PACE_MS));
    }
    return { cpuUs: used / SYNCS, p50: median(times) };
  } finally {
    closeSync(file);
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Creates a frame like those of W1: all pending jobs of one connection. */
function submitFrame(): Buffer {
  const ids = new JobIdGenerator();
  const jobs = Array.from({ length: IN_FLIGHT }, () => ({ id: ids.next(), function: FUNCTION, payload }));
  return Buffer.from(SubmitFrame.encode(SubmitFrame.fromPartial({ frameId: 1, jobs })).finish());
}

/** Creates the reply to a frame of `submitFrame`. */
function resultFrame(): Buffer {
  const ids = new JobIdGenerator();
  const results = Array.from({ length: IN_FLIGHT }, () => ({
    jobId: ids.next(),
    disposition: Disposition.CREATED,
    state: JobState.QUEUED,
    revision: '1-1000000',
  }));
  return Buffer.from(
    SubmitFrameResult.encode(SubmitFrameResult.fromPartial({ frameId: 1, results })).finish(),
  );
}
