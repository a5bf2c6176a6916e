import { PACKET_TYPE, packet, REQUEST_MAGIC } from '../../src/server/api/gearman/packets.js';
import { complete, GearmanConnection, throwUnexpected } from './gearman-connection.js';

/**
 * A load generator in its own process: `gearman-load.js CONFIG`, with a `LoadConfig` as JSON. It sends raw packets from buffers
 * that are created once, so that it takes little CPU time away from the servers. It sends a `LoadResult` to its parent process.
 */

/** Parameters of a load. */
export interface LoadConfig {
  /** `submit`: background jobs without workers. `cycle`: the same with workers. `round-trip`: one foreground job at a time. */
  readonly kind: 'submit' | 'cycle' | 'round-trip';
  readonly addresses: readonly string[];
  readonly fn: string;
  readonly payloadBytes: number;
  readonly seconds: number;
  /** Number of connections that submit. */
  readonly clients: number;
  /** Largest number of submissions per connection that may wait for their JOB_CREATED. */
  readonly window: number;
  /** Number of worker connections. Each runs one job at a time. */
  readonly workers: number;
  /** Largest number of submitted jobs that are not completed yet. It keeps the queue short, and applies only to `cycle`. */
  readonly backlog: number;
  /** Number of round trips for warm-up. */
  readonly warm: number;
  /** Number of measured round trips, and the time between two of them in milliseconds. */
  readonly counted: number;
  readonly paceMs: number;
}

export interface LoadResult {
  readonly accepted: number;
  /** Number of jobs assigned and completed. */
  readonly worked: number;
  readonly seconds: number;
  /** CPU time of this process, in microseconds. */
  readonly cpuUs: number;
  /** Durations of the round trips in milliseconds, ascending. */
  readonly times: readonly number[];
}

const config = JSON.parse(process.argv[2]!) as LoadConfig;
const CREATED: number = PACKET_TYPE.JOB_CREATED;
const submission = packet(
  REQUEST_MAGIC,
  config.kind === 'round-trip' ? PACKET_TYPE.SUBMIT_JOB : PACKET_TYPE.SUBMIT_JOB_BG,
  [config.fn, '', Buffer.alloc(config.payloadBytes, 'x')],
);
const submissions = Buffer.concat(Array.from({ length: config.window }, () => submission));
const grab = packet(REQUEST_MAGIC, PACKET_TYPE.GRAB_JOB);
const sleep = packet(REQUEST_MAGIC, PACKET_TYPE.PRE_SLEEP);
const canDo = packet(REQUEST_MAGIC, PACKET_TYPE.CAN_DO, [config.fn]);

let created = 0;
let sent = 0;
let worked = 0;
let wake: () => void = () => {};
/** True once the measurement has begun. `submitMore` can be called earlier, and then sends nothing. */
let begun = false;
let isEnded = false;
const clients: { readonly connection: GearmanConnection; open: number }[] = [];

const addressOf = (i: number): string => config.addresses[i % config.addresses.length]!;

/** Sends as many submissions as the window and the backlog allow. */
function submitMore(client: { readonly connection: GearmanConnection; open: number }): void {
  const room = config.kind === 'cycle' ? config.backlog - (sent - worked) : config.window;
  const count = isEnded || !begun ? 0 : Math.min(config.window - client.open, room);
  if (count <= 0) return;
  client.open += count;
  sent += count;
  client.connection.socket.write(submissions.subarray(0, count * submission.length));
}

async function openClients(): Promise<void> {
  for (let i = 0; i < config.clients; i++) {
    const connection = await GearmanConnection.open(
      addressOf(i),
      (type, bytes, from, to) => {
        if (type !== CREATED) throwUnexpected(bytes, from, to);
        client.open--;
        created++;
      },
      () => {
        if (config.kind === 'submit' || sent - worked <= config.backlog / 2) submitMore(client);
        wake();
      },
    );
    const client = { connection, open: 0 };
    clients.push(client);
  }
}

/** Opens a worker. For each JOB_ASSIGN it sends the result and the next request together. Without a job it sleeps. */
async function openWorker(address: string): Promise<void> {
  let out: Buffer[] = [];
  const connection = await GearmanConnection.open(
    address,
    (type, bytes, from, to) => {
      if (type === PACKET_TYPE.JOB_ASSIGN) {
        out.push(complete(bytes, from, to), grab);
        worked++;
      } else if (type === PACKET_TYPE.NO_JOB) {
        out.push(sleep);
      } else if (type === PACKET_TYPE.NOOP) {
        out.push(grab);
      } else {
        throwUnexpected(bytes, from, to);
      }
    },
    () => {
      if (out.length === 0) return;
      connection.socket.cork();
      for (const one of out) connection.socket.write(one);
      connection.socket.uncork();
      out = [];
      // The queue is refilled in large steps, so that the submissions cost little beside the workers.
      if (sent - worked <= config.backlog / 2) for (const client of clients) submitMore(client);
      wake();
    },
  );
  connection.socket.write(Buffer.concat([canDo, grab]));
}

function until(condition: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    wake = () => {
      if (!condition()) return;
      wake = () => {};
      resolve();
    };
    wake();
  });
}

/** Submits jobs for the requested time. Resolves once all of them are acknowledged and, for a `cycle`, completed. */
async function flood(): Promise<void> {
  const timer = setTimeout(() => {
    isEnded = true;
    wake();
  }, config.seconds * 1_000);
  begun = true;
  for (const client of clients) submitMore(client);
  await until(() => isEnded && created === sent && (config.kind === 'submit' || worked === created));
  clearTimeout(timer);
}

/**
 * Measures the time from submission to result, one job at a time. Client and worker use different nodes, if there are several.
 */
async function roundTrips(): Promise<number[]> {
  let ended = (): void => {};
  const client = await GearmanConnection.open(addressOf(0), (type, bytes, from, to) => {
    if (type === CREATED) created++;
    else if (type === PACKET_TYPE.WORK_COMPLETE) ended();
    else throwUnexpected(bytes, from, to);
  });
  const times: number[] = [];
  for (let i = 0; i < config.warm + config.counted; i++) {
    const end = new Promise<void>((resolve) => {
      ended = resolve;
    });
    const began = performance.now();
    client.socket.write(submission);
    await end;
    if (i >= config.warm) {
      times.push(performance.now() - began);
      await new Promise((resolve) => setTimeout(resolve, config.paceMs));
    }
  }
  return times.sort((a, b) => a - b);
}

if (config.kind !== 'round-trip') await openClients();
for (let i = 0; i < config.workers; i++) await openWorker(addressOf(config.kind === 'round-trip' ? 1 : i));
// Opening the connections is not measured: servers accept hundreds of connections at very different speeds.
const cpu = process.cpuUsage();
const began = performance.now();
let times: number[] = [];
if (config.kind === 'round-trip') times = await roundTrips();
else await flood();
const seconds = (performance.now() - began) / 1_000;
const { user, system } = process.cpuUsage(cpu);
const result: LoadResult = { accepted: created, worked, seconds, cpuUs: user + system, times };
process.send?.(result, () => process.exit(0));
