import { crc32 } from 'node:zlib';
import type { Clock } from '../../../shared/base/time/clock.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import type { LogEntry } from '../../consensus/types.js';
import { SINCE } from '../../state/levels.js';
import type { DataDirectory } from '../../storage/index.js';
import type { NodeStatus } from '../known/status.js';

const NOTE = 'history';
/** The oldest terms and disks are forgotten beyond this number. */
const ROWS_MAX = 1_000;
/** The time between two writes doubles from the first value to the second. It starts again when a peer connects or a term begins. */
const WRITE_MS_MIN = 200;
const WRITE_MS_MAX = 10_000;

/**
 * A term, the first index of it that this node has applied, and its *mark*: the checksum of its second entry, or 0 if that is
 * unknown. The first entry of a term is empty, and the second contains the times of its leader. `last` is the last index of it that
 * this node is known to have applied; it is stored from `SINCE.termEnds` on.
 */
type Term = [term: number, index: number, mark: number, last?: number];

export interface StoredHistory {
  readonly terms: readonly Term[];
  /** For each disk id: the highest index that the node with this disk has reported as applied. */
  readonly applied: readonly (readonly [string, number])[];
}

/** A history that cannot be read counts as empty. It only adds evidence: no decision of Raft depends on it. */
export async function readHistory(directory: DataDirectory): Promise<StoredHistory> {
  const note = (await directory.readNote(NOTE).catch(() => null)) as StoredHistory | null;
  return note ?? { terms: [], applied: [] };
}

interface LogHistoryParts {
  readonly directory: Pick<DataDirectory, 'writeNote'>;
  readonly clock: Clock;
  readonly core: { readonly level: number };
}

/**
 * What this node remembers of the log beyond its snapshot, and of the progress of the other disks. Both can prove that a disk was
 * replaced by an older copy of itself. The note lags behind by up to `WRITE_MS_MAX`, which only weakens the proof.
 */
export class LogHistory {
  readonly #parts: LogHistoryParts;
  readonly #terms: Term[];
  readonly #applied: Map<string, number>;
  #isChanged = false;
  /** Index of the latest empty entry. */
  #emptyIndex = -1;
  #writing: Promise<void> | null = null;
  #writtenMs = Number.NEGATIVE_INFINITY;
  #pauseMs = WRITE_MS_MIN;

  constructor(stored: StoredHistory, parts: LogHistoryParts) {
    this.#parts = parts;
    this.#terms = stored.terms.map((row) => [...row]);
    this.#applied = new Map(stored.applied);
  }

  entryApplied({ term, index, kind, data }: LogEntry): void {
    const terms = this.#terms;
    const last: Term = terms.at(-1) ?? [0, 0, 0];
    const isSecond = index === this.#emptyIndex + 1;
    if (kind === 'command' && data.length === 0) this.#emptyIndex = index;
    if (term === last[0]) last[3] = Math.max(last[3] ?? 0, index);
    if (term > last[0]) {
      if (terms.push([term, index, 0]) > ROWS_MAX) terms.shift();
    } else if (isSecond && term === last[0]) {
      last[2] = crc32(data);
    } else return;
    this.#isChanged = true;
    this.writeSoon();
  }

  /** Returns the fields of the status that describe the term of the commit index. */
  describe(commitTerm: number): Pick<NodeStatus, 'commitTerm' | 'commitMark' | 'commitTermFrom'> {
    const [, commitTermFrom = 0, commitMark = 0] =
      this.#terms.findLast(([term]) => term === commitTerm) ?? [];
    return { commitTerm, commitMark, commitTermFrom };
  }

  /** A node applies only entries that are on its disk, so its log never again ends below this index. */
  appliedBy(diskId: string): number {
    return this.#applied.get(diskId) ?? 0;
  }

  peerApplied(diskId: string, index: number): void {
    if (index <= this.appliedBy(diskId)) return;
    this.#applied.delete(diskId);
    if (this.#applied.set(diskId, index).size > ROWS_MAX)
      this.#applied.delete(this.#applied.keys().next().value!);
    this.#isChanged = true;
  }

  /**
   * Returns an index at which the peer has committed another log than this node; 0 if none is known. In one log, terms never
   * decrease, and each term has one mark.
   */
  conflictWith({ commit, commitTerm, commitMark, commitTermFrom }: NodeStatus): number {
    if (commitTerm === 0) return 0;
    const conflict = this.#terms.find(([term, index, mark, last = index]) => {
      if (term !== commitTerm)
        return term > commitTerm ? index <= commit : last >= (commitTermFrom || commit);
      return mark !== 0 && commitMark !== 0 && mark !== commitMark;
    });
    return Math.min(conflict?.[1] ?? 0, commit);
  }

  writeSoon(): void {
    this.#pauseMs = WRITE_MS_MIN;
  }

  writeIfDue(): void {
    if (this.#parts.clock.monotonicMs() - this.#writtenMs >= this.#pauseMs) void this.#write();
  }

  /** Resolves when all changes are written, or their write has failed. */
  async flush(): Promise<void> {
    await this.#writing;
    await this.#write();
  }

  #write(): Promise<void> | null {
    // Below this level, a data directory has only the files of the released versions.
    if (!this.#isChanged || this.#writing !== null || this.#parts.core.level < SINCE.logHistory) return null;
    this.#isChanged = false;
    this.#writtenMs = this.#parts.clock.monotonicMs();
    this.#pauseMs = doubledMs(this.#pauseMs, 1, WRITE_MS_MAX);
    const fields = this.#parts.core.level < SINCE.termEnds ? 3 : 4;
    const terms = this.#terms.map((row) => row.slice(0, fields) as Term);
    const stored: StoredHistory = { terms, applied: [...this.#applied] };
    this.#writing = this.#parts.directory
      .writeNote(NOTE, stored)
      // A full or failing disk is reported by the writes of the log.
      .catch(() => {
        this.#isChanged = true;
      })
      .then(() => {
        this.#writing = null;
      });
    return this.#writing;
  }
}
