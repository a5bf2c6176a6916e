import type { Mutant } from '../mutant.js';

/** Bugs in writing and reading the log and the snapshots. */
export const STORAGE: readonly Mutant[] = [
  {
    name: 'acknowledge before the sync',
    rule: 'a log write is acknowledged only after its sync has returned',
    edits: [
      {
        text: 'await active.file.sync(); } active.end',
        replacement: 'active.file.sync().catch(() => {}); } active.end',
      },
    ],
  },
  {
    name: 'failed sync ignored',
    rule: 'a write whose sync failed is not acknowledged',
    edits: [
      {
        text: 'await active.file.sync(); } active.end',
        replacement: 'await active.file.sync().catch(() => {}); } active.end',
      },
    ],
  },
  {
    name: 'vote not persisted',
    rule: 'a node votes at most once in a term, even after a restart',
    edits: [
      {
        text: '    out.writeDoubleLE(batch.hardState.vote, 56);\n',
        replacement: '',
      },
    ],
  },
  {
    name: 'term not persisted',
    rule: 'a node keeps its term after a restart',
    edits: [
      {
        text: '    out.writeDoubleLE(batch.hardState.term, 48);\n',
        replacement: '',
      },
    ],
  },
  {
    name: 'torn tail accepted',
    rule: 'a batch that was not written completely is ignored',
    faults: ['torn-write', 'power-loss', 'power-loss-all'],
    edits: [
      {
        text: 'if (body.length !== header.bodyBytes || crc32(body) !== header.bodyCrc) return null;',
        replacement: 'if (body.length !== header.bodyBytes) return null;',
      },
    ],
  },
  {
    name: 'torn tail left in the log',
    rule: 'a torn tail is cut off, and new entries are written in its place',
    faults: ['torn-write', 'power-loss', 'power-loss-all'],
    edits: [
      {
        text: '  const header = decodeBatchHeader(bytes, segment, segment.end);\n  return header',
        replacement:
          '  const header = decodeBatchHeader(bytes, segment, segment.end);\n  segment.end += BLOCK;\n  return header',
      },
    ],
  },
  {
    name: 'bad CRC accepted',
    rule: 'a snapshot page with a wrong checksum is reported as damaged',
    faults: ['bit-flip', 'snapshot'],
    edits: [
      {
        text: 'if (bytes.length === page.length && crc32(bytes) === page.crc) return bytes;',
        replacement: 'if (bytes.length === page.length) return bytes;',
      },
    ],
  },
  {
    name: 'log truncated by one entry too many',
    rule: 'an entry that replaces another one leaves all earlier entries unchanged',
    // Simulated runs rarely replace the second entry of a segment and then read the first one from disk.
    test: { file: 'test/unit/cluster/storage/wal-read.test.ts', title: 'entries that a new leader replaced' },
    edits: [
      {
        text: 'this.#places.at(-1)!.first >= index)',
        replacement: 'this.#places.at(-1)!.first >= index - 1)',
      },
    ],
  },
  {
    name: 'replaceable entries not loaded at startup',
    rule: 'at startup, a node loads all entries that are not known to be committed',
    edits: [
      {
        text: '(this.hardState?.commit ?? 0) + 1',
        replacement: '(this.hardState?.commit ?? 0) + 2',
      },
    ],
    whyNotInHistory: 'the node needs these entries in memory and exits during startup without them',
  },
  {
    name: 'snapshot install keeps the old log',
    rule: 'the log continues after the installed snapshot',
    edits: [
      {
        text: '    this.#drop(this.#records.length);\n',
        replacement: '',
      },
    ],
  },
  {
    name: 'replaced entries are read back',
    rule: 'the log returns the newest of several entries with the same index',
    edits: [
      {
        text: 'const replaces = index <= this.#last;',
        replacement: 'const replaces = false;',
      },
    ],
  },
  {
    name: 'segments deleted while still needed',
    rule: 'entries kept for lagging followers are not deleted',
    faults: ['snapshot'],
    // A lagging follower then needs entries before the snapshot that are kept on disk, but not in memory.
    plan: { log: { keepLogBytes: 4 * 1024 * 1024, logMemoryBytes: 1024 } },
    edits: [
      {
        text: 'await this.#flush(); const first = Math.min(keepFrom, this.#mark.index + 1);',
        replacement: 'await this.#flush(); const first = this.#mark.index + 1;',
      },
    ],
    whyNotInHistory:
      'the node exits when the entries are missing, and after its restart the log begins at the snapshot',
  },
  {
    name: 'dead bytes wait for the log',
    rule: 'a cluster whose backlog is gone accepts jobs again by itself',
    faults: ['crash'],
    foundBy: 'come-back',
    edits: [{ text: 'if (monotonicMs < this.#pausedUntilMs) return null;', replacement: 'return null;' }],
    whyNotInHistory: 'the disks fill after the history has ended',
  },
  {
    name: 'start copies the snapshot',
    rule: 'a running node can restart with the same disk',
    // The backlog of a simulated run fits into memory, where a start keeps what does not fit on the disk.
    test: {
      file: 'test/unit/cluster/node/come-back.test.ts',
      title: 'writes at most a tenth of them',
    },
    edits: [{ text: 'await spill.adopt(place)', replacement: 'null' }],
  },
];
