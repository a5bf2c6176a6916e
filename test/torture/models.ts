/** Expected content of a data directory, with a plain value for each part, and the comparison with the content found. */
import type { HardState, LogEntry } from '../../src/cluster/consensus/types.js';
import type {
  DataDirectory,
  OpenSpill,
  SnapshotStore,
  Wal,
  WalRecovery,
} from '../../src/cluster/storage/index.js';

export interface IdentityModel {
  /** Null before the directory was created. Then any id is allowed. */
  readonly diskId: string | null;
  readonly clusterId: string | null;
  readonly formatVersion: number;
  /** Folder with the data that was set aside; null if there is none. */
  readonly setAside: string | null;
}

/** Maps the name of each note to the JSON value that `DataDirectory.writeNote` has stored. */
export type NotesModel = Readonly<Record<string, unknown>>;

export interface LogModel {
  readonly hardState: HardState | null;
  readonly mark: { readonly index: number; readonly term: number };
  /** Sorted by index. Entries up to the mark may be missing, but must not differ. */
  readonly entries: readonly LogEntry[];
  /** True if an incomplete batch follows the last one. The next write replaces it. */
  readonly torn: boolean;
}

export interface PageModel {
  readonly key: string;
  readonly version: number;
  readonly bytes: Uint8Array;
}

export interface SnapshotModel {
  /** 0 if there is no snapshot. */
  readonly index: number;
  readonly term: number;
  readonly pages: readonly PageModel[];
}

/** Model of each part of the data directory. A new part needs a property here, an entry in `PARTS`, and steps in workload.ts. */
export interface Models {
  readonly identity: IdentityModel;
  readonly notes: NotesModel;
  readonly log: LogModel;
  readonly snapshot: SnapshotModel;
}

export type PartName = keyof Models;

/** All parts of a data directory, opened by the code of a node. */
export interface Opened {
  readonly directory: DataDirectory;
  readonly store: SnapshotStore;
  readonly spill: OpenSpill;
  readonly wal: Wal;
  readonly recovery: WalRecovery;
}

interface Part<M> {
  /** Reads the content of the part and returns it as a model. */
  read(opened: Opened): Promise<M>;
  /** Returns a description of the difference, or null if the content matches the model. */
  differs(found: M, model: M): string | null;
}

export const NOTE_NAMES = ['formation', 'damage'];

export function lastIndex(log: LogModel): number {
  return log.entries.at(-1)?.index ?? log.mark.index;
}

function stateOf(state: HardState | null): string {
  return state === null ? 'none' : `term ${state.term}, vote ${state.vote}, commit ${state.commit}`;
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}

function logDiffers(found: LogModel, model: LogModel): string | null {
  if (stateOf(found.hardState) !== stateOf(model.hardState)) {
    return `hard state ${stateOf(found.hardState)}, expected ${stateOf(model.hardState)}`;
  }
  if (found.mark.index !== model.mark.index || found.mark.term !== model.mark.term) {
    return `mark ${found.mark.index}/${found.mark.term}, expected ${model.mark.index}/${model.mark.term}`;
  }
  if (lastIndex(found) !== lastIndex(model)) {
    return `the log ends at ${lastIndex(found)}, expected ${lastIndex(model)}`;
  }
  const first = found.entries[0]?.index ?? lastIndex(found) + 1;
  if (first > model.mark.index + 1) return `the log begins at ${first}, after the mark ${model.mark.index}`;
  const expected = new Map(model.entries.map((entry) => [entry.index, entry]));
  let next = first;
  for (const entry of found.entries) {
    const written = expected.get(entry.index);
    if (entry.index !== next++) return `entry ${entry.index}, expected ${next - 1}`;
    if (written === undefined) return `entry ${entry.index} was never written`;
    if (entry.term !== written.term || entry.kind !== written.kind) {
      return `entry ${entry.index} is ${entry.kind} of term ${entry.term}, expected ${written.kind} of ${written.term}`;
    }
    if (!sameBytes(entry.data, written.data)) return `entry ${entry.index} has different data`;
  }
  return null;
}

function snapshotDiffers(found: SnapshotModel, model: SnapshotModel): string | null {
  if (found.index !== model.index || found.term !== model.term) {
    return `snapshot at ${found.index}/${found.term}, expected ${model.index}/${model.term}`;
  }
  const names = (pages: readonly PageModel[]): string => pages.map((p) => `${p.key}:${p.version}`).join(' ');
  if (names(found.pages) !== names(model.pages)) {
    return `pages ${names(found.pages)}, expected ${names(model.pages)}`;
  }
  const wrong = found.pages.find((page, at) => !sameBytes(page.bytes, model.pages[at]!.bytes));
  return wrong === undefined ? null : `page ${wrong.key} has different data`;
}

function jsonDiffers(found: unknown, model: unknown): string | null {
  const [is, should] = [JSON.stringify(found), JSON.stringify(model)];
  return is === should ? null : `${is}, expected ${should}`;
}

export const PARTS: { readonly [K in PartName]: Part<Models[K]> } = {
  identity: {
    read: async ({ directory: { identity } }) => ({
      diskId: identity.diskId,
      clusterId: identity.cluster?.id ?? null,
      formatVersion: identity.formatVersion,
      setAside: identity.setAside,
    }),
    differs: (found, model) => (model.diskId === null ? null : jsonDiffers(found, model)),
  },
  notes: {
    read: async ({ directory }) => {
      const notes: Record<string, unknown> = {};
      for (const name of NOTE_NAMES) {
        const value = await directory.readNote(name);
        if (value !== null) notes[name] = value;
      }
      return notes;
    },
    differs: (found, model) => {
      const sorted = (notes: NotesModel): unknown => NOTE_NAMES.map((name) => notes[name] ?? null);
      return jsonDiffers(sorted(found), sorted(model));
    },
  },
  log: {
    read: async ({ recovery: { hardState, mark, entries, tornBytes } }) => ({
      hardState,
      mark,
      entries,
      torn: tornBytes > 0,
    }),
    differs: logDiffers,
  },
  snapshot: {
    read: async ({ store }) => {
      const pages: PageModel[] = [];
      // The data must be copied, because it is a view of a buffer that the next read reuses.
      for await (const page of store.pages()) pages.push({ ...page, bytes: Buffer.from(page.bytes) });
      const mark = store.newest?.mark ?? { index: 0, term: 0 };
      return { index: mark.index, term: mark.term, pages };
    },
    differs: snapshotDiffers,
  },
};

/** Allowed states of each part. The first one is the acknowledged state, the others belong to pending calls. */
export type Expected = { readonly [K in PartName]: readonly Models[K][] };

export const NOTHING: Expected = {
  identity: [{ diskId: null, clusterId: null, formatVersion: 1, setAside: null }],
  notes: [{}],
  log: [{ hardState: null, mark: { index: 0, term: 0 }, entries: [], torn: false }],
  snapshot: [{ index: 0, term: 0, pages: [] }],
};
