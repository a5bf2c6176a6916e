/** Runs a workload on a disk on which one chosen call fails, or all calls from that call on. */

import { lacksSpace, StorageError } from '../../src/cluster/storage/index.js';
import type { Wal } from '../../src/cluster/storage/types.js';
import { MemoryDisk } from '../simulator/memory-disk.js';
import { type Counted, type FailureMode, type Fault, FaultyDisk } from '../support/faulty-disk.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { settingOf } from './crashes.js';
import { openAll, type Setting, Violation } from './examine.js';
import type { Expected } from './models.js';
import { type Step, Workload } from './workload.js';

/**
 * Result of a fault: the step was rejected because the disk was full or failed, the node only logged a message, or the fault had
 * no effect.
 */
type Verdict = 'FULL' | 'FAILED' | 'logged' | 'no difference';

/** Number of faults by call, code and result, e.g. `sync EIO: FAILED`. */
export type FaultFigures = Map<string, number>;

const STEPS: readonly Step[] = [
  'join',
  'note',
  'append',
  'append',
  'snapshot',
  'release',
  'append',
  'both',
  'append',
  'release',
  'install',
  'append',
  'note',
  'reopen',
  'append',
  'snapshot',
  'release',
  'append',
];
const NOTHING_KEPT = { names: [], files: [] };
const CODES = { FULL: 'ENOSPC', FAILED: 'EIO' };

/** Checks that a message names the failed action and the reason. */
function checkMessage(error: unknown, fault: Fault): 'FULL' | 'FAILED' {
  if (!(error instanceof StorageError)) throw new Violation(`not a StorageError: ${String(error)}`);
  if (error.code !== 'FULL' && error.code !== 'FAILED')
    throw new Violation(`${error.code}: ${error.message}`);
  if (CODES[error.code] !== fault.code) throw new Violation(`${fault.code} was reported as ${error.code}`);
  if (!/^\S+ing .*failed/.test(error.message) || !error.message.includes(fault.code)) {
    throw new Violation(`unclear message: ${error.message}`);
  }
  return error.code;
}

/** Returns the error with which the log rejects its smallest write, or null. */
async function errorOfWrite(wal: Wal): Promise<unknown> {
  try {
    wal.append({ term: 1_000, vote: 0, commit: 0 }, []);
    await wal.sync();
    return null;
  } catch (error) {
    return error;
  }
}

class Faulted {
  readonly #seed: number;
  readonly #fault: Fault | null;
  readonly memory = new MemoryDisk();
  readonly disk: FaultyDisk;
  readonly workload: Workload;
  readonly #setting: Setting;
  #rejected: 'FULL' | 'FAILED' | null = null;
  /** False after an error that would stop a node. */
  #continues = true;
  readonly #logged: string[] = [];

  constructor(seed: number, fault: Fault | null) {
    this.#seed = seed;
    this.#fault = fault;
    this.disk = new FaultyDisk(this.memory, fault);
    this.#setting = settingOf(seed);
    this.workload = new Workload(() => this.#process(), seeded(seed), this.#setting);
  }

  #process() {
    this.memory.stop();
    return this.disk.mount();
  }

  /** Runs the steps. Like a node, it stops at the first error, unless that error is a full disk during a snapshot. */
  async run(): Promise<Verdict> {
    await this.#attempt('start', () => this.workload.start());
    for (const step of STEPS) {
      if (this.#rejected !== null && !this.#continues) break;
      await this.#attempt(step, () => this.workload.take(step));
    }
    if (this.#continues) await this.#attempt('stop', () => this.workload.stop());
    if (this.#rejected !== null) return this.#rejected;
    return this.#logged.some((line) => /^(warn|error): .*(EIO|ENOSPC)/.test(line))
      ? 'logged'
      : 'no difference';
  }

  async #attempt(step: Step | 'start' | 'stop', work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#fault === null || error instanceof Violation) throw error;
      this.#rejected = checkMessage(error, this.#fault);
      // Like `src/cluster/node/snapshots/full-disk.ts`: the snapshot is aborted and the log continues.
      this.#continues = this.#continues && this.#rejected === 'FULL' && step === 'snapshot';
      if (step === 'append') await this.#checkLogRefuses();
    } finally {
      this.#logged.push(...this.workload.messages);
    }
  }

  /** Checks that the log accepts nothing after a failed write or sync, because it is unknown which data is on the disk. */
  async #checkLogRefuses(): Promise<void> {
    if ((await errorOfWrite(this.workload.opened.wal)) === null)
      throw new Violation('the log accepted data after a failed append');
  }

  /** Checks that the next start finds all acknowledged data and the node can continue. */
  async check(): Promise<void> {
    const afterwards: [string, (disk: MemoryDisk) => void][] = [
      ['the process is restarted', (disk) => disk.stop()],
      ['power fails and all unsynced data is lost', (disk) => disk.crashKeeping(NOTHING_KEPT)],
      [
        'power fails and a part of the unsynced data is lost',
        (disk) => void disk.crash({ random: seeded(this.#seed + 5), tear: true }),
      ],
    ];
    for (const [what, simulate] of afterwards) {
      const disk = this.memory.copy();
      simulate(disk);
      const expected = await this.#startOnFullDisk(disk, this.workload.expected);
      const workload = new Workload(
        () => {
          disk.stop();
          return disk.mount();
        },
        seeded(this.#seed + 7),
        { ...this.#setting, random: settingOf(this.#seed + 11).random },
        expected,
      );
      try {
        await workload.start();
        await workload.run(['append', 'snapshot', 'release', 'append', 'append']);
        disk.crashKeeping(NOTHING_KEPT);
        await workload.start();
      } catch (error) {
        throw new Violation(`${what}: ${(error as Error).message}`, { cause: error });
      }
    }
  }

  /**
   * Starts again on a disk that is still full. If the disk already has a log, it must open without free space. The start may then
   * fail only if the log has no room for any write. Returns what the next start may find, because this one can reset the log.
   */
  async #startOnFullDisk(disk: MemoryDisk, expected: Expected): Promise<Expected> {
    if (this.#fault?.how !== 'full') return expected;
    const before = disk.copy();
    const hadLog = expected.log[0]!.hardState !== null;
    const workload = new Workload(() => disk.mount(), seeded(3), settingOf(this.#seed + 13), expected);
    await workload.start().catch(async (error) => {
      if (checkMessage(error, this.#fault!) !== 'FULL') throw error;
      if (!hadLog) return;
      const { wal } = await openAll(before.mount(), settingOf(this.#seed + 13));
      if (!lacksSpace(await errorOfWrite(wal))) throw error;
    });
    disk.stop();
    disk.fullAfter(Number.POSITIVE_INFINITY);
    return workload.expected;
  }
}

/** Returns the calls of the workload without faults. */
export async function callsOf(seed: number): Promise<readonly Counted[]> {
  const run = new Faulted(seed, null);
  await run.run();
  return run.disk.calls;
}

export async function tortureByFault(seed: number, fault: Fault, figures: FaultFigures): Promise<void> {
  const run = new Faulted(seed, fault);
  const place = (): string => {
    const { kind, path } = run.disk.failedCall ?? { kind: 'no call', path: '' };
    return `seed ${seed}, ${fault.code} (${fault.how}) at call ${fault.at} (${kind} ${path})`;
  };
  try {
    const verdict = await run.run();
    if (run.disk.failedCall === null) throw new Violation('the fault did not occur');
    const call =
      fault.how === 'full' ? 'any call, full from then on' : `${run.disk.failedCall.kind} ${fault.code}`;
    const name = `${call}: ${verdict}`;
    figures.set(name, (figures.get(name) ?? 0) + 1);
    await run.check();
  } catch (error) {
    const again = `TEST_SEED=${seed} npx vitest run test/torture/faults.test.ts`;
    throw new Violation(`${place()}: ${(error as Error).message}\nrepeat: ${again}`, { cause: error });
  }
}

export const FAULTS: readonly (readonly [Fault['code'], FailureMode])[] = [
  ['EIO', 'before'],
  ['EIO', 'after'],
  ['EIO', 'half'],
  ['EIO', 'lasting'],
  ['ENOSPC', 'before'],
  ['ENOSPC', 'half'],
  ['ENOSPC', 'lasting'],
  ['ENOSPC', 'full'],
];
