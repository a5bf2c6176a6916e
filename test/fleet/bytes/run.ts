/** Runs the cells of the table of bytes, and judges them by memory and by counts. docs/internals/reliability.md describes it. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { STALL_MS } from '../../../src/shared/base/transit/transit.js';
import { until } from '../../support/real-cluster.js';
import { anonymousBytes } from '../node-watch.js';
import { ANSWER_CELLS } from './answers.js';
import { Bystander } from './bystander.js';
import { type Cell, type Scene, times } from './cell.js';
import { REQUEST_CELLS } from './requests.js';
import { DOCUMENT, inTurns, LIMIT_BYTES, Stage } from './stage.js';
import { type Stall, WireClient } from './wire.js';

export const MODES = ['fast', 'stalled'] as const;
/** Time in which a cell must end, and more for each client. It only keeps a failing run from hanging. */
const CELL_MS = 60_000;
const CLIENT_MS = 200;
/** Small jobs must end at least once in this time, on average. Beside no other load, they are a hundred times as frequent. */
const SMALL_JOB_MS = 2_000;
const SAMPLE_MS = 10;
const MIB = 2 ** 20;

export interface BytesOptions {
  readonly clients: number;
  /** Parts of the names of cells. Empty: all cells. */
  readonly only: readonly string[];
  readonly modes: readonly (typeof MODES)[number][];
  /** The program of a release. */
  readonly server: string | undefined;
}

/** Returns the number of failed cells. */
export async function runTable(options: BytesOptions): Promise<number> {
  const { only, modes, clients } = options;
  const cells = [...REQUEST_CELLS, ...ANSWER_CELLS].filter(
    ({ name }) => only.length === 0 || only.some((part) => name.includes(part)),
  );
  if (cells.length === 0) throw new Error(`no cell is named ${only.join(' or ')}`);
  let failed = 0;
  for (const cell of cells) {
    for (const mode of modes) {
      const stall = mode === 'fast' ? null : REQUEST_CELLS.includes(cell) ? 'sending' : 'reading';
      const { figures, problems } = await runCell(cell, stall, options);
      console.log(`${cell.name}, ${clients} ${mode} clients: ${figures}`);
      for (const problem of problems) console.log(`  FAILED: ${problem}`);
      if (problems.length > 0) failed++;
    }
  }
  console.log(`${cells.length * modes.length} cells, ${failed} failed`);
  return failed;
}

async function runCell(cell: Cell, stall: Stall, { clients, server }: BytesOptions) {
  const beganMs = performance.now();
  const stage = await Stage.start(clients, server);
  const problems = new Set<string>();
  const ended = new AbortController();
  let [peakBytes, isOver] = [0, false];
  const fail = (problem: unknown): void => {
    if (!isOver) problems.add(String(problem));
    ended.abort();
  };
  const sampler = setInterval(() => {
    if (!stage.node.running) return fail('the node has exited');
    peakBytes = Math.max(peakBytes, anonymousBytes(stage.node));
    if (peakBytes > LIMIT_BYTES) problems.add('the node has passed its memory limit');
    if (peakBytes > 2 * LIMIT_BYTES) ended.abort();
  }, SAMPLE_MS);
  const cellMs = CELL_MS + clients * CLIENT_MS;
  const timeout = setTimeout(() => fail(`the cell has not ended within ${cellMs} ms`), cellMs);
  const { tls, adminToken: token } = stage.secure;
  const bystander = new Bystander({ endpoints: [stage.node.grpc], tls, token }, fail);
  const wires: WireClient[] = [];
  const play = async (): Promise<void> => {
    await bystander.ready;
    const scene = await cell.prepare(stage);
    const requests = times(clients, (client) => scene.requests(client));
    await inTurns(requests, 20, async ([first], i) => {
      wires[i] = await WireClient.connect(stage.target, first!);
    });
    const loadFromMs = performance.now();
    bystander.begin();
    await Promise.all([
      ...requests.map((list, i) => act(wires[i]!, list, scene, stall)),
      // The node needs this time to read the first requests.
      scene.trigger && sleep(500 + clients).then(scene.trigger),
    ]);
    if (stall !== null) {
      await sleep(STALL_MS + 1_000);
      const before = bystander.jobs;
      await until(cellMs, () => isOver || bystander.jobs >= before + 2);
    } else if (scene.isDone) {
      const { poll, isDone } = scene;
      await until(cellMs, async () => {
        if (poll) await Promise.all(wires.map((wire) => act(wire, [poll], scene, null)));
        return isOver || isDone();
      });
    }
    const wanted = Math.floor((performance.now() - loadFromMs) / SMALL_JOB_MS);
    if (stall === null && bystander.jobs < wanted)
      throw new Error(`expected at least ${wanted} small jobs beside the large ones`);
    // Stalled clients must not keep their room from others.
    await stage.client.run('small', DOCUMENT).result;
  };
  play().then(() => ended.abort(), fail);
  await once(ended.signal, 'abort');
  isOver = true;
  await bystander.stop();
  clearInterval(sampler);
  clearTimeout(timeout);
  const metrics = await stage.node.text('/metrics').catch(() => '');
  const cuts = /^gearmesh_transit_disconnects_total (\d+)/m.exec(metrics)?.[1] ?? 0;
  if (stall === null && Number(cuts) > 0) problems.add(`${cuts} fast clients were disconnected`);
  for (const wire of wires) wire?.close();
  const isEmpty = async (): Promise<boolean> =>
    !/^gearmesh_transit_(bytes|waiting)\{(?!.*tls-buffers).*\} [^0]/m.test(await stage.node.text('/metrics'));
  if (problems.size === 0)
    await until(CELL_MS, isEmpty).catch(() =>
      problems.add('room was not returned after the clients had left'),
    );
  await stage.remove();
  const seconds = Math.round((performance.now() - beganMs) / 1_000);
  const figures = `${Math.round(peakBytes / MIB)} of ${LIMIT_BYTES / MIB} MiB, ${bystander.jobs} small jobs, ${cuts} disconnected, ${seconds} s`;
  return { figures, problems: [...problems] };
}

async function act(
  wire: WireClient,
  requests: ReturnType<Scene['requests']>,
  scene: Scene,
  stall: Stall,
): Promise<void> {
  for (const request of requests) {
    const exchange = wire.send(request, stall);
    if (stall !== null) return;
    const isCall = request.via === 'grpc' && request.staysOpen !== true;
    const wanted = scene.answerBytes ?? (isCall ? Infinity : 1);
    await exchange.reached(Math.min(1, wanted));
    const start = exchange.received[0]?.toString('latin1', 0, 600) ?? '';
    const isRefused = /^HTTP\/1.1 [45]/.test(start);
    if (!isRefused) await exchange.reached(wanted);
    const isShort = exchange.receivedBytes < wanted && wanted !== Infinity;
    const problem = exchange.end || (isRefused ? start : isShort ? 'the answer is too short' : '');
    if (problem !== '' && scene.mayFail !== true) throw new Error(`a fast client failed: ${problem}`);
  }
}
