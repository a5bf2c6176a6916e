import { expect, test } from 'vitest';
import {
  PACKET_TYPE,
  type PacketName,
  packetTypeName,
  response,
} from '../../../../src/server/api/gearman/packets.js';
import {
  firstArgument,
  type Outlet,
  type Piece,
  Splitter,
} from '../../../../src/tools/agent/process/gearman/pieces.js';
import { RelayedWorker } from '../../../../src/tools/agent/process/gearman/relayed-worker.js';

const pieceOf = (bytes: Buffer): Piece => new Splitter().push(bytes)[0]!;

function recorder() {
  const pieces: Piece[] = [];
  const outlet = {
    forward: (piece: Piece) => pieces.push(piece),
    insert: (bytes: Buffer) => pieces.push(pieceOf(bytes)),
  } as unknown as Outlet;
  let taken = 0;
  const take = (): string[] => {
    const names = pieces.slice(taken).map(({ type }) => packetTypeName(type));
    taken = pieces.length;
    return names;
  };
  return {
    outlet,
    take,
    echo: () => firstArgument(pieces.findLast(({ type }) => type === PACKET_TYPE.ECHO_REQ)!),
  };
}

/** Returns a worker whose first request was answered locally, and which has then become ready. */
async function ready() {
  const [local, node] = [recorder(), recorder()];
  const worker = new RelayedWorker(local.outlet, { identify: async () => {}, confirmed() {} });
  const from =
    (side: 'fromProgram' | 'fromNode') =>
    (name: PacketName, ...args: string[]): void => {
      worker[side](pieceOf(response(PACKET_TYPE[name], args)));
      worker.advance();
    };
  const [request, answer] = [from('fromProgram'), from('fromNode')];
  worker.connected(node.outlet);
  request('CAN_DO', 'f');
  request('GRAB_JOB');
  request('PRE_SLEEP');
  answer('ECHO_RES', node.echo());
  // A job must not reach a worker whose copy is still unknown.
  expect([worker.isReady, local.take(), node.take()]).toEqual([false, ['NO_JOB'], ['CAN_DO', 'ECHO_REQ']]);
  await new Promise((resolve) => setImmediate(resolve));
  expect([worker.isReady, node.take()]).toEqual([true, ['PRE_SLEEP']]);
  return { worker, local, node, request, answer };
}

test('rule: drain before the signal - a job that is on its way is finished and stored', async () => {
  const { worker, local, node, request, answer } = await ready();
  const steps = [
    () => request('GRAB_JOB'),
    () => worker.drain(),
    () => answer('JOB_ASSIGN', 'H:1', 'f', ''),
    () => request('WORK_COMPLETE', 'H:1', ''),
    () => request('GRAB_JOB'),
  ];
  for (const step of steps) {
    step();
    expect(worker.isDrained).toBe(false);
  }
  answer('ECHO_RES', node.echo());
  expect(worker.isDrained).toBe(true);
  expect(node.take()).toEqual(['GRAB_JOB', 'RESET_ABILITIES', 'WORK_COMPLETE', 'ECHO_REQ']);
  expect(local.take()).toEqual(['NO_JOB']);
});

test('a handler that continues after its outcome is not interrupted', async () => {
  const { worker, node, request, answer } = await ready();
  request('GRAB_JOB');
  answer('JOB_ASSIGN', 'H:1', 'f', '');
  request('WORK_FAIL', 'H:1');
  worker.drain();
  answer('ECHO_RES', node.echo());
  expect(worker.isDrained).toBe(false);
  request('PRE_SLEEP');
  expect(worker.isDrained).toBe(true);
});

test('the next node gets the functions, but no report about a job of the lost one', async () => {
  const { worker, local, request, answer } = await ready();
  request('GRAB_JOB');
  answer('JOB_ASSIGN', 'H:1', 'f', '');
  request('CAN_DO_TIMEOUT', 'g', '5');
  request('CANT_DO', 'f');
  request('GRAB_JOB');
  worker.disconnected();
  const next = recorder();
  worker.connected(next.outlet);
  request('WORK_COMPLETE', 'H:1', '');
  expect([local.take(), next.take()]).toEqual([['NO_JOB'], ['CAN_DO_TIMEOUT', 'ECHO_REQ']]);
});
