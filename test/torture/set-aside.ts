/** Sets a damaged directory aside, with an interruption before each operation and during the starts that follow. */

import { openDataDirectory } from '../../src/cluster/storage/index.js';
import { BLOCK } from '../../src/cluster/storage/wal-format.js';
import { MemoryDisk } from '../simulator/memory-disk.js';
import { type Bounds, crashVariants } from '../support/crash-variants.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { settingOf } from './crashes.js';
import { closeAll, compare, DIRECTORY, OWNER, openAll, type Setting, Violation } from './examine.js';
import { NOTHING } from './models.js';
import { Workload } from './workload.js';

const BOUNDS: Bounds = { everySubsetOf: 2, byChance: 1, torn: 1 };
/** Notes that the new disk starts with. */
const NOTES = { damage: { of: 'the old disk' } };

export interface SetAsideFigures {
  crashPoints: number;
  /** Number of disks that were checked after a crash. */
  subsets: number;
}

/** Returns a directory with all kinds of data and a damaged log, and the content of its files. */
async function createDamaged(
  seed: number,
  setting: Setting,
): Promise<{ disk: MemoryDisk; contents: Buffer[] }> {
  const disk = new MemoryDisk();
  const workload = new Workload(() => disk.mount(), seeded(seed), setting);
  await workload.start();
  await workload.run([
    'join',
    'note',
    'note',
    'note',
    'append',
    'append',
    'append',
    'snapshot',
    'release',
    'append',
  ]);
  await workload.stop();
  // Damages the header of a batch that is not the last one, so that the damage does not look like a torn tail.
  disk.flipBit(disk.paths().find((path) => path.endsWith('.wal'))!, BLOCK + 40);
  const kept = disk
    .paths()
    .filter((path) => /\/(wal|snapshots|notes|identity)\b/.test(path) && !path.includes('spare-'));
  return { disk, contents: kept.map((path) => disk.contentOf(path)) };
}

class SetAside {
  readonly #setting: Setting;
  readonly #random;
  readonly #contents: readonly Buffer[];
  readonly #oldId: string;
  readonly #figures: SetAsideFigures;

  constructor(setting: Setting, contents: readonly Buffer[], oldId: string, figures: SetAsideFigures) {
    this.#setting = setting;
    this.#random = seeded(9);
    this.#contents = contents;
    this.#oldId = oldId;
    this.#figures = figures;
  }

  /**
   * Starts a node that finds its log damaged, and simulates a crash before each disk operation while the node sets its data
   * aside. With `again`, also interrupts the starts that follow.
   */
  async interruptStart(disk: MemoryDisk, again: boolean, place: string): Promise<void> {
    let changes = -1;
    let operations = 0;
    let violation: unknown = null;
    await this.#start(disk, () => {
      disk.before = async ({ kind, path }) => {
        operations += 1;
        if (disk.changes === changes) return;
        changes = disk.changes;
        const here = `${place}before operation ${operations} of setting aside (${kind} ${path})`;
        await this.#crash(disk.copy(), again, here).catch((error) => (violation ??= error));
      };
    });
    disk.before = null;
    if (violation !== null) throw violation;
  }

  async #crash(image: MemoryDisk, again: boolean, place: string): Promise<void> {
    this.#figures.crashPoints += 1;
    for (const { name, survivors } of crashVariants(image.unsynced(), this.#random, BOUNDS)) {
      const disk = image.copy();
      disk.crashKeeping(survivors);
      await this.#finish(disk, again, `${place}, power lost, ${name}; `);
    }
    await this.#finish(image.copy(), again, `${place}, killed; `);
  }

  async #finish(disk: MemoryDisk, again: boolean, place: string): Promise<void> {
    this.#figures.subsets += 1;
    try {
      if (again) await this.interruptStart(disk, false, place);
      else await this.#start(disk);
      disk.crashKeeping({ names: [], files: [] });
      await this.#check(disk);
    } catch (error) {
      if (error instanceof Violation) throw error;
      throw new Violation(`${place}${(error as Error).message}`, { cause: error });
    }
  }

  /**
   * Starts like a node: opens the log and the snapshots, closes them, and sets all data aside if the disk still has its old id.
   * Calls `ready` just before the data is set aside.
   */
  async #start(disk: MemoryDisk, ready: () => void = () => {}): Promise<void> {
    disk.stop();
    const opened = await openAll(disk.mount(), this.#setting);
    if (opened.directory.identity.diskId === this.#oldId) {
      await opened.wal.close();
      await opened.store.close();
      ready();
      const aside = await opened.directory.setAside(NOTES);
      if (!aside.includes(this.#oldId.slice(0, 12))) throw new Violation(`set aside in ${aside}`);
      await opened.directory.close();
    } else {
      await closeAll(opened);
    }
  }

  async #check(disk: MemoryDisk): Promise<void> {
    disk.stop();
    const opened = await openAll(disk.mount(), this.#setting);
    if (opened.directory.identity.diskId === this.#oldId) throw new Violation('the old identity is back');
    const { cluster, formatVersion, setAside } = opened.directory.identity;
    const isMarked = formatVersion === 2 && setAside?.endsWith(this.#oldId.slice(0, 12)) === true;
    if (cluster !== null || !isMarked) throw new Violation('the new disk could form a cluster');
    await compare(opened, { ...NOTHING, notes: [NOTES] });
    await closeAll(opened);
    const aside = disk.paths().filter((path) => path.startsWith(`${DIRECTORY}/damaged-`));
    const contents = aside.map((path) => disk.contentOf(path));
    const lost = this.#contents.filter((content) => !contents.some((one) => one.equals(content)));
    if (lost.length > 0)
      throw new Violation(
        `${lost.length} files are missing from the data that was set aside: ${aside.join()}`,
      );
  }
}

export async function tortureSetAside(seed: number, figures: SetAsideFigures): Promise<void> {
  const setting = settingOf(seed);
  const { disk, contents } = await createDamaged(seed, setting);
  const directory = await openDataDirectory(disk, DIRECTORY, { ...OWNER, random: setting.random });
  const { diskId } = directory.identity;
  await directory.close();
  await new SetAside(setting, contents, diskId, figures).interruptStart(disk, true, '');
}
