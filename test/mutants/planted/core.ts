import type { Mutant } from '../mutant.js';

/** Bugs in the state machine: the effects of log entries on jobs, leases and sessions, and the content of snapshots. */
export const CORE: readonly Mutant[] = [
  {
    name: 'snapshot that omits timers',
    rule: 'timers still fire after a snapshot is restored',
    edits: [
      {
        text: '    state.ends.add(job);\n  }\n  setTimer(state, job);\n',
        replacement: '    state.ends.add(job);\n  }\n',
      },
    ],
  },
  {
    name: 'snapshot that omits the dedupe table',
    rule: 'the ids of removed jobs are still known after a snapshot is restored',
    edits: [
      {
        text: '      const entry = generation.count++;\n      generation.byId.add(generation.idHash(entry), entry);\n',
        replacement: '      const entry = generation.count++;\n',
      },
    ],
  },
  {
    name: 'snapshot that omits the last lease',
    rule: 'lease tokens only increase',
    edits: [
      {
        text: 'lastToken: f64,',
        replacement: 'lastToken: { ...f64, read: (reader) => 0 * reader.f64() },',
      },
    ],
  },
  {
    name: 'unique index of running jobs not rebuilt',
    rule: 'at most one live job has a unique key, even after a snapshot is restored',
    edits: [
      {
        text: "if (uniqueKey !== '' && job.state <= RUNNING) state",
        replacement: "if (uniqueKey !== '' && job.state < RUNNING) state",
      },
    ],
  },
  {
    name: 'changed link missing in a page image on disk',
    rule: 'the lists of jobs stay intact when a page is loaded from disk',
    edits: [
      {
        text: '      const behind = this.pageOf(next);\n      behind.imageVersion = -1;\n',
        replacement: '      const behind = this.pageOf(next);\n',
      },
    ],
  },
  {
    name: 'proposal dedupe off',
    rule: 'a batch that is proposed twice is applied once',
    edits: [
      {
        text: 'if (node === null || number !== node.lastBatch + 1) {',
        replacement: 'if (node === null || number > node.lastBatch + 1) {',
      },
      // The leader also skips batches that it has already proposed. That check would hide the bug in most cases, so it is removed
      // too.
      {
        text: '    if (batchNumber <= last) return null;\n',
        replacement: '',
      },
    ],
  },
  {
    name: 'lease token not checked',
    rule: 'an outcome with the token of an earlier lease is refused',
    edits: [
      {
        text: 'const running = state.tokens.get(token);',
        replacement: `const held = named !== 0 && (findRecord(state, named)?.token ?? 0) !== 0;
  const running = held ? named : state.tokens.get(token);`,
      },
    ],
  },
  {
    name: 'repeated outcome not remembered',
    rule: 'a worker that repeats an accepted outcome gets the same reply',
    faults: ['message-loss', 'flap', 'crash', 'partition'],
    edits: [
      {
        text: 'job.lastToken = job.token; job.lastRevision = state.index;',
        replacement: 'job.lastToken = 0; job.lastRevision = state.index;',
      },
    ],
  },
  {
    name: 'repeated outcome not known without a record',
    rule: 'the outcome that ended a job can be repeated as long as the job id is remembered',
    edits: [
      {
        text: 'return seq !== 0 || !isUlid(id) ? seq : findTombstone(this.#state, jobId(id));',
        replacement: 'return seq;',
      },
    ],
  },
  {
    name: 'one attempt too many',
    rule: 'a job never exceeds its limit of attempts',
    edits: [
      {
        text: 'attempt >= policy.maxAttempts',
        replacement: 'attempt > policy.maxAttempts',
      },
    ],
  },
  {
    name: 'released job keeps its place',
    rule: 'a job that returns to its queue goes to the tail of its priority',
    edits: [
      {
        text: 'enterState(state, job, QUEUED); state.effects.job(job.seq, event); queue(state, job);',
        replacement:
          'enterState(state, job, QUEUED); state.effects.job(job.seq, event); returnReserved(state, job);',
      },
    ],
  },
  {
    name: 'unneeded job loses its place',
    rule: 'a job that is released with KEEP_PLACE returns to its place',
    edits: [{ text: 'reported.reason === IN_PLACE_REASON', replacement: 'false' }],
    test: { file: 'test/unit/cluster/node/at-most-once.test.ts', title: 'in place' },
  },
  {
    name: 'queue restored in the order of submission',
    rule: 'a returned job stays at the tail of its queue, even after a snapshot is restored',
    faults: ['snapshot', 'crash', 'power-loss', 'wipe'],
    edits: [
      {
        text: 'this.#places = ascendingOrder(this.#keys);',
        replacement: 'this.#places = Uint32Array.from(this.#keys, (_, at) => at);',
      },
    ],
  },
  {
    name: 'retention counted from the start',
    rule: 'the retention of a job begins at its end',
    edits: [
      {
        text: 'job.finishedWall + own;',
        replacement: 'job.startedWall + own;',
      },
    ],
  },
  {
    name: 'earlier incarnation of a node not retired',
    rule: 'the restart of a node releases the jobs of the workers of its earlier incarnation',
    edits: [
      {
        text: 'if (before !== null) retire(state, before);',
        replacement: 'if (before !== null) state.nodes.retire(before);',
      },
    ],
  },
  {
    name: 'feature level not restored',
    rule: 'the feature level is part of a snapshot',
    faults: ['upgrade', 'snapshot', 'stop'],
    edits: [
      {
        text: 'state.level = readLevel(reader);',
        replacement: 'readLevel(reader);',
      },
    ],
  },
];
