/** Goal: each Gearman packet and text command has, for each caller, the outcome that the tables in this file state. */
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Grant } from '../../src/sdk/client/index.js';
import { COMMANDS } from '../../src/server/api/gearman/admin.js';
import { PACKET_TYPE, type PacketName } from '../../src/server/api/gearman/packets.js';
import { CALLERS, type CallerName, certified, certifiedCallers, PERMITS } from '../support/access-callers.js';
import { argsOf, RawGearman, type ReceivedPacket } from '../support/gearman.js';
import { SecureCluster } from '../support/secure-cluster.js';

/** One attempt. It has a connection and a function of its own. The function has one job, whose unique id is `fn`. */
interface Cell {
  readonly raw: RawGearman;
  readonly fn: string;
  readonly handle: string;
  /** True if the attempt is expected to succeed. */
  readonly isPermitted: boolean;
}

interface Row<Name> {
  /** Callers that may send the request, in addition to the administrator. */
  readonly callers: readonly CallerName[];
  /** Their outcome for a function outside their grant. Absent if the request concerns no function. */
  readonly foreign?: string;
  /** Outcome of a permitted request. Default: `DONE`. */
  readonly permitted?: string;
  /** Returns `DONE`, `HIDDEN` or the code of an error. */
  attempt(name: Name, cell: Cell): Promise<string>;
}

const DONE = 'done';
const HIDDEN = 'hidden';
const DENIED = 'PERMISSION_DENIED';
const KNOWN = CALLERS.filter((name) => name !== 'anonymous');
const READERS = ['viewer', 'submitter', 'operator', 'monitor'] as const;

let secure: SecureCluster;
let tls: Record<CallerName, ConnectionOptions>;
/** Connection of the administrator that stays open between the tests. */
let admin: RawGearman;
let functionCount = 0;
const opened: RawGearman[] = [];

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  tls = await certifiedCallers(secure);
  for (const name of CALLERS) tls[name] = { secureContext: createSecureContext(tls[name]) };
  admin = await RawGearman.open(secure.cluster.node('n1').gearman, tls.administrator);
});

afterEach(() => {
  for (const raw of opened.splice(0)) raw.end();
});

afterAll(() => secure?.remove());

async function open(options?: ConnectionOptions): Promise<RawGearman> {
  const raw = await RawGearman.open(secure.cluster.node('n1').gearman, options);
  opened.push(raw);
  return raw;
}

function outcomeOf(received: ReceivedPacket, success: PacketName): string {
  if (received.name === 'ERROR') return argsOf(received, 2)[0]!;
  return received.name === success ? DONE : received.name;
}

/** Returns the outcome of a packet that has no answer if it succeeds. */
async function silentOutcome(raw: RawGearman): Promise<string> {
  return outcomeOf(await raw.send('ECHO_REQ', '').next(), 'ECHO_RES');
}

const answered = (callers: readonly CallerName[], answer: PacketName): Row<PacketName> => ({
  callers,
  attempt: async (name, { raw }) => outcomeOf(await raw.send(name, 'exceptions').next(), answer),
});
const silent = (callers: readonly CallerName[], ...rest: string[]): Row<PacketName> => ({
  callers,
  attempt: (name, { raw, fn }) => silentOutcome(raw.send(name, fn, ...rest)),
});
const submission = (...extra: string[]): Row<PacketName> => ({
  callers: ['submitter'],
  foreign: DENIED,
  attempt: async (name, { raw, fn }) =>
    outcomeOf(await raw.send(name, fn, '', ...extra, 'x').next(), 'JOB_CREATED'),
});
const status = (key: 'handle' | 'fn', answer: PacketName): Row<PacketName> => ({
  callers: READERS,
  foreign: HIDDEN,
  async attempt(name, cell) {
    const received = await cell.raw.send(name, cell[key]).next();
    return received.name === answer && argsOf(received, 3)[1] === '0' ? HIDDEN : outcomeOf(received, answer);
  },
});
const grab = (kind: Parameters<RawGearman['grab']>[0], answer: PacketName): Row<PacketName> => ({
  callers: ['worker'],
  foreign: 'NO_JOB',
  attempt: async (name, { raw, fn, isPermitted }) =>
    outcomeOf(await (isPermitted ? raw.send('CAN_DO', fn).grab(kind) : raw.send(name).next()), answer),
});
const report = (...rest: string[]): Row<PacketName> => ({
  callers: ['worker'],
  foreign: 'JOB_NOT_FOUND',
  async attempt(name, { raw, fn, handle, isPermitted }) {
    await (isPermitted ? raw : await open(tls.administrator)).send('CAN_DO', fn).work();
    return silentOutcome(raw.send(name, handle, ...rest));
  },
});
const NO_REQUEST: Row<PacketName> = { ...silent(KNOWN), permitted: 'INVALID_COMMAND' };

const PACKETS: Record<PacketName, Row<PacketName>> = {
  OPTION_REQ: answered(CALLERS, 'OPTION_RES'),
  ECHO_REQ: answered(KNOWN, 'ECHO_RES'),
  SET_CLIENT_ID: silent(KNOWN),
  ALL_YOURS: silent(KNOWN),
  CANT_DO: silent(KNOWN),
  RESET_ABILITIES: silent(KNOWN),
  SUBMIT_JOB: submission(),
  SUBMIT_JOB_BG: submission(),
  SUBMIT_JOB_HIGH: submission(),
  SUBMIT_JOB_HIGH_BG: submission(),
  SUBMIT_JOB_LOW: submission(),
  SUBMIT_JOB_LOW_BG: submission(),
  SUBMIT_JOB_EPOCH: submission('1'),
  SUBMIT_JOB_SCHED: submission('0', '0', '29', '2', ''),
  SUBMIT_REDUCE_JOB: submission('sum', ''),
  SUBMIT_REDUCE_JOB_BACKGROUND: submission('sum', ''),
  GET_STATUS: status('handle', 'STATUS_RES'),
  GET_STATUS_UNIQUE: status('fn', 'STATUS_RES_UNIQUE'),
  CAN_DO: { ...silent(['worker']), foreign: DENIED },
  CAN_DO_TIMEOUT: { ...silent(['worker'], '1000'), foreign: DENIED },
  PRE_SLEEP: silent(['worker']),
  GRAB_JOB: grab('GRAB_JOB', 'JOB_ASSIGN'),
  GRAB_JOB_UNIQ: grab('GRAB_JOB_UNIQ', 'JOB_ASSIGN_UNIQ'),
  GRAB_JOB_ALL: grab('GRAB_JOB_ALL', 'JOB_ASSIGN_UNIQ'),
  WORK_DATA: report('x'),
  WORK_WARNING: report('x'),
  WORK_STATUS: report('1', '2'),
  WORK_COMPLETE: report('x'),
  WORK_FAIL: report(),
  WORK_EXCEPTION: report('x'),
  NOOP: NO_REQUEST,
  JOB_CREATED: NO_REQUEST,
  NO_JOB: NO_REQUEST,
  JOB_ASSIGN: NO_REQUEST,
  JOB_ASSIGN_UNIQ: NO_REQUEST,
  JOB_ASSIGN_ALL: NO_REQUEST,
  ECHO_RES: NO_REQUEST,
  ERROR: NO_REQUEST,
  STATUS_RES: NO_REQUEST,
  STATUS_RES_UNIQUE: NO_REQUEST,
  OPTION_RES: NO_REQUEST,
};

function lineOutcome(line: string): string {
  return line.startsWith('OK') ? DONE : (/^ERR ([A-Z_]+|.*)/.exec(line)?.[1] ?? line);
}

const command = (callers: readonly CallerName[], key?: 'handle' | 'fn'): Row<string> => ({
  callers,
  attempt: async (name, cell) =>
    lineOutcome(await cell.raw.text(key === undefined ? name : `${name} ${cell[key]}`)),
});
const list = (key: 'handle' | 'fn'): Row<string> => ({
  callers: READERS,
  foreign: HIDDEN,
  async attempt(name, cell) {
    const first = await cell.raw.text(name);
    if (first.startsWith('ERR')) return lineOutcome(first);
    const all = first === '.\n' ? first : first + (await cell.raw.textAnswer('list'));
    return all.split(/\s/).includes(cell[key]) ? DONE : HIDDEN;
  },
});
/** The node runs without --gearman-shutdown. Only a caller that has passed the access check learns that. */
const SHUTDOWN: Row<string> = { ...command([]), permitted: 'NOT_ALLOWED' };

const LINES: Record<string, Row<string>> = {
  version: command(KNOWN),
  verbose: command(KNOWN),
  getpid: command(['monitor']),
  status: list('fn'),
  prioritystatus: list('fn'),
  'show jobs': list('handle'),
  'show unique jobs': list('fn'),
  workers: {
    callers: ['viewer', 'operator', 'monitor'],
    foreign: HIDDEN,
    async attempt(name, cell) {
      await (await open(tls.administrator)).send('CAN_DO', cell.fn).packetsSoFar();
      return list('fn').attempt(name, cell);
    },
  },
  'cancel job': { ...command(['submitter', 'operator'], 'handle'), foreign: 'UNKNOWN_JOB' },
  maxqueue: { ...command(['operator'], 'fn'), foreign: DENIED },
  'create function': { ...command(['operator'], 'fn'), foreign: DENIED },
  'drop function': {
    ...command(['operator'], 'fn'),
    foreign: 'function not found',
    permitted: 'there are still connected workers or executing clients',
  },
  shutdown: SHUTDOWN,
  'shutdown graceful': SHUTDOWN,
};

function expectedOutcome(
  { callers, foreign, permitted = DONE }: Row<never>,
  caller: CallerName,
  side: string,
): string {
  if (caller === 'administrator') return permitted;
  if (!callers.includes(caller)) return caller === 'anonymous' ? 'UNAUTHENTICATED' : DENIED;
  return side === 'own' || caller === 'monitor' ? permitted : foreign!;
}

async function checkRow<Name>(name: Name, row: Row<Name>): Promise<void> {
  const sides = row.foreign === undefined ? ['own'] : ['own', 'foreign'];
  const cases = CALLERS.flatMap((caller) =>
    sides.map((side) => ({
      caller,
      fn: `${side}.${++functionCount}`,
      outcome: expectedOutcome(row, caller, side),
    })),
  );
  admin.sendTogether(...cases.map(({ fn }) => ['SUBMIT_JOB_BG', fn, fn, 'x'] as const));
  const handles: string[] = [];
  while (handles.length < cases.length) handles.push(await admin.expect('JOB_CREATED'));
  const results = cases.map(async ({ caller, fn, outcome }, i) => {
    const cell = { raw: await open(tls[caller]), fn, handle: handles[i]!, isPermitted: outcome === DONE };
    return { caller, fn, outcome: await row.attempt(name, cell) };
  });
  expect(await Promise.all(results)).toEqual(cases);
}

describe('the access matrix', () => {
  it('has a row for each packet type and each text command', () => {
    expect(Object.keys(PACKETS).sort()).toEqual(Object.keys(PACKET_TYPE).sort());
    expect(Object.keys(LINES).sort()).toEqual([...COMMANDS.keys()].sort());
  });

  it.each(Object.entries(PACKETS))('holds for the packet %s', (name, row) =>
    checkRow(name as PacketName, row),
  );
  it.each(Object.entries(LINES))('holds for the command %s', (name, row) => checkRow(name, row));
});

describe('a secure Gearman port', () => {
  it('closes a plain-text connection', async () => {
    await expect((await open()).text('version')).rejects.toThrow('the connection ended');
  });

  it('ignores grants for another namespace', async () => {
    const raw = await open(await certified(secure, 'elsewhere', [{ role: 'submitter', namespace: 'other' }]));
    expect(await raw.send('SUBMIT_JOB_BG', 'own.x', '', 'x').expect('ERROR')).toContain(DENIED);
  });

  it('refuses only the forbidden ones of pipelined submissions', async () => {
    const raw = await open(tls.submitter);
    raw.sendTogether(...['own.a', 'foreign.a', 'own.a'].map((fn) => ['SUBMIT_JOB_BG', fn, '', 'x'] as const));
    await raw.expect('JOB_CREATED');
    expect(await raw.expect('ERROR')).toMatch(/^PERMISSION_DENIED\0.*foreign\.a/);
    await raw.expect('JOB_CREATED');
  });

  it('neither shows nor deletes the schedule of a foreign function', async () => {
    const handle = await admin.submit('SUBMIT_JOB_SCHED', 'foreign.leap', '', '0', '0', '29', '2', '', 'x');
    const raw = await open(tls.submitter);
    expect(argsOf(await raw.send('GET_STATUS', handle).next(), 3)[1]).toBe('0');
    expect(await raw.text(`cancel job ${handle}`)).toBe('ERR UNKNOWN_JOB\r\n');
    expect(await admin.text(`cancel job ${handle}`)).toBe('OK\r\n');
  });

  it('lists only the visible functions of a worker, and clients only for a viewer of the cluster', async () => {
    const worker = (await open(tls.administrator)).send('SET_CLIENT_ID', 'mixed');
    await worker.send('CAN_DO', 'foreign.m').send('CAN_DO', 'own.m').packetsSoFar();
    await (await open(tls.submitter)).send('SET_CLIENT_ID', 'client').packetsSoFar();
    const seenBy = async (name: CallerName) =>
      (await (await open(tls[name])).send('SET_CLIENT_ID', name).text('workers', 'list')).match(
        /[a-z]+ :.*/g,
      );
    expect(await seenBy('viewer')).toEqual(['mixed : own.m', 'viewer :']);
    expect(await seenBy('monitor')).toEqual(['mixed : foreign.m own.m', 'client :', 'viewer :', 'monitor :']);
  });

  it('passes a large payload, progress and a large result between a submitter and a worker', async () => {
    const large = 'x'.repeat(2 << 20);
    const [client, worker] = [await open(tls.submitter), await open(tls.worker)];
    await client.submit('SUBMIT_JOB', 'own.large', '', large);
    const { handle, payload } = await worker.send('CAN_DO', 'own.large').work();
    worker.send('WORK_STATUS', handle, '1', '2').send('WORK_COMPLETE', handle, payload);
    await client.expect('WORK_STATUS');
    expect((await client.expect('WORK_COMPLETE')) === `${handle}\0${large}`).toBe(true);
  });
});

describe('the removal of a grant', () => {
  async function ungrant(grant: Grant): Promise<void> {
    const client = secure.cluster.client();
    await client.access.ungrant(grant).finally(() => client.close());
  }

  it('ends the connections of a worker and a waiting client that keep other grants, and the job returns to its queue', async () => {
    const fn = 'foreign.lost';
    const lost = [
      { role: 'worker', function: fn },
      { role: 'submitter', function: fn },
    ] as const;
    const options = await certified(secure, 'leaving', [...lost, ...PERMITS.worker, ...PERMITS.submitter]);
    const [client, worker] = [await open(options), await open(options)];
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    await worker.send('CAN_DO', fn).work();
    await ungrant({ principal: 'cert:leaving', ...lost[0] });
    expect(await worker.expect('ERROR')).toContain(DENIED);
    expect((await (await open(tls.administrator)).send('CAN_DO', fn).work()).handle).toBe(handle);
    await ungrant({ principal: 'cert:leaving', ...lost[1] });
    expect(await client.expect('ERROR')).toContain(DENIED);
    await Promise.all([worker.closed(), client.closed()]);
  });

  it('ends an idle connection that has used the grant', async () => {
    const raw = await open(await certified(secure, 'idle', PERMITS.viewer));
    await raw.text('status', 'list');
    await ungrant({ principal: 'cert:idle', ...PERMITS.viewer[0] });
    expect(lineOutcome(await raw.textAnswer())).toBe(DENIED);
    await raw.closed();
  });
});
