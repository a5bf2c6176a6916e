import type { LogEntry } from '../../../src/consensus/types.js';

/** The parts of a release's data format that its recording must contain. */
interface Format {
  /** Numbers of the log commands, ascending. */
  readonly commands: readonly number[];
  /** Kinds of snapshot pages: the part of a page's key before the first `/`. */
  readonly pages: readonly string[];
}

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i);

const FIRST_PAGES = 'meta nodes dedupe ended functions labels sessions jobs schedules schedule-payload blob';

export const FORMATS: Readonly<Record<string, Format>> = {
  '0.1.0': { commands: [...range(1, 24), ...range(26, 30)], pages: FIRST_PAGES.split(' ') },
  '0.2.0': {
    commands: [...range(1, 24), ...range(26, 33), 42, 43, 48, 49, 50, 55, 56],
    pages:
      `${FIRST_PAGES} blobs tokens grants enforced audit audit-end keys cohorts zones schedule-totals`.split(
        ' ',
      ),
  },
};

const ENTRY_HEAD_BYTES = 21;
const BATCH_HEAD_BYTES = 22;
const BATCH_SEQUENCED = 2;
const SESSION_FUNCTIONS = 11;
const ACTOR = 32;

/**
 * Returns the first command of each batch of an entry, and those after the two commands that usually precede another one.
 * Commands have no length field, so finding all of them would need a decoder for each.
 */
export function leadingCommands({ kind, data }: LogEntry): number[] {
  if (kind === 'membership') return [];
  const entry = Buffer.from(data);
  const commands: number[] = [];
  for (let at = ENTRY_HEAD_BYTES; at < entry.length; at += 4 + entry.readUInt32LE(at)) {
    const batch = entry.subarray(at + 4, at + 4 + entry.readUInt32LE(at));
    if (batch[1] !== BATCH_SEQUENCED) continue;
    for (let start = BATCH_HEAD_BYTES; start < batch.length; start = endOfCommand(batch, start))
      commands.push(batch[start]!);
  }
  return commands;
}

/** Returns the position after the command at `start`, or the end of the batch if the form of the command is not known here. */
function endOfCommand(batch: Buffer, start: number): number {
  /** Skips `count` texts, each followed by `more` bytes. */
  const skip = (at: number, count: number, more: number): number =>
    count === 0 ? at : skip(at + 4 + batch.readUInt32LE(at) + more, count - 1, more);
  // Number of groups, the groups, five more texts, and one byte.
  if (batch[start] === ACTOR) return skip(start + 5, batch.readUInt32LE(start + 1) + 5, 0) + 1;
  // Session, epoch, number of functions, and each function's name with its concurrency and timeout.
  if (batch[start] === SESSION_FUNCTIONS) return skip(start + 21, batch.readUInt32LE(start + 17), 12);
  return batch.length;
}
