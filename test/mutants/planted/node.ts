import type { Mutant } from '../mutant.js';

/** Bugs in the code around log and state machine: time, reads and contact with other nodes. */
export const NODE: readonly Mutant[] = [
  {
    name: 'an old copy of a disk votes',
    rule: 'a node remembers across its restart how far the other disks have applied the log',
    faults: ['old-disk'],
    edits: [{ text: 'this.#applied = new Map(stored.applied);', replacement: 'this.#applied = new Map();' }],
  },
  {
    name: 'session expiry by the wall clock',
    rule: 'grace periods, run timeouts and backoff are measured by a monotonic clock',
    faults: ['clock-jump', 'transfer'],
    edits: [
      {
        text: 'this.#readMs = this.#clock.monotonicMs();',
        replacement: 'this.#readMs = this.#clock.wallMs();',
      },
      {
        text: 'this.#clock.monotonicMs(); const passedUs = Math.min((nowMs - this.#readMs) * 1000, this.#stallUs);',
        replacement: 'this.#clock.wallMs(); const passedUs = (nowMs - this.#readMs) * 1000;',
      },
    ],
  },
  {
    name: 'a Tick that goes backwards',
    rule: 'log time never runs backwards',
    edits: [
      {
        text: 'this.#nowUs = this.#core.elapsedUs + ledUs;',
        replacement: 'this.#nowUs = 0;',
      },
      {
        text: 'state.elapsedUs = Math.max(state.elapsedUs, stamp(reader));',
        replacement: 'state.elapsedUs = stamp(reader);',
      },
    ],
  },
  {
    name: 'a read does not wait for the log',
    rule: 'a node answers a read only after it has applied all entries that were committed before the read',
    edits: [
      {
        text: '        reader.index = index;\n',
        replacement: '        reader.index = 0;\n',
      },
    ],
  },
  {
    name: 'NodeDown forgotten on leader change',
    rule: 'a new leader declares a dead node down even if the node died before the election',
    faults: ['silent-node', 'transfer'],
    edits: [
      {
        text: '  readonly #watched = new Map<number, Watch>();\n',
        replacement: '  readonly #watched = new Map<number, Watch>();\n  #sinceMs = 0;\n',
      },
      {
        text: '    this.#watched.clear();\n',
        replacement: '    this.#watched.clear();\n    this.#sinceMs = this.#parts.clock.monotonicMs();\n',
      },
      {
        text: '      if (now - watch.seenMs > timings.nodeDownMs) {\n',
        replacement:
          '      if (watch.statusMs <= this.#sinceMs) continue;\n      if (now - watch.seenMs > timings.nodeDownMs) {\n',
      },
    ],
  },
  {
    name: 'time while the leader was paused counted as silence of others',
    rule: 'a healthy node is not declared down',
    faults: ['pause'],
    edits: [
      {
        text: 'if (this.#receivesMajority(now)) this.#watchedMs += Math.min(passedMs, CHECK_GAP_MAX_MS);',
        replacement: 'this.#watchedMs += passedMs;',
      },
    ],
  },
  {
    name: 'pending calls kept after a snapshot install',
    rule: 'after a node has installed a snapshot, the outcome of its pending calls is unknown',
    faults: ['snapshot'],
    whyNotInHistory: 'the node detects that its own batches are out of order, and stops before it replies',
    edits: [
      {
        text: "    clients.restartIncarnation('unknown');\n",
        replacement: '',
      },
    ],
  },
];
