/** Faults that need TLS and access control. */
export const SECURITY_FAULTS = [
  /** Clients and workers get new tokens, and the tokens of their open streams are revoked. */
  'revoke-token',
  /** The tokens get new secrets, without an overlap. */
  'rotate-token',
  /** A running node gets a new certificate and SIGHUP. */
  'renew-cert',
] as const;

/** All faults, by the names that `--faults` and the summary use. */
export const ALL_FAULTS = [
  /** SIGKILL to one node, in half of the cases the leader. It starts again with its data. */
  'kill',
  /** The same for two of five nodes. */
  'kill-two',
  /** The same for all nodes at once. */
  'kill-all',
  /** SIGSTOP for up to 9 s, then SIGCONT. */
  'pause',
  /** The process runs for 10 ms of every 200 ms. */
  'starve',
  /** SIGTERM to each node in turn, as in an upgrade. Each must exit with 0. */
  'restart',
  /** Leadership moves to another node. */
  'transfer',
  /** No packets pass between one node and the others. */
  'cut-one',
  /** No packets pass between two nodes, which both reach the others. */
  'cut-link',
  /** Packets pass in one direction only, between one node and one or all of the others. */
  'cut-one-way',
  /** The nodes are split into two groups, or every node is isolated. */
  'cut-halves',
  /** No packets pass between the leader and the others. */
  'cut-leader',
  /** Data between a node and the others, or between all, arrives 5 to 150 ms late. */
  'delay',
  /** 2 to 30 % of the packets between a node and the others, or between all, are lost. */
  'loss',
  /** libfaketime moves the wall clock of one node by 3 to 40 s, and later back. */
  'clock',
  /** The calls of `hung-disk` take 20 to 400 ms longer. */
  'slow-disk',
  /** The syncs, writes or reads of one node hang; or all of them, for its log or its snapshots. */
  'hung-disk',
  /** The syncs of one node hang and work in turn, for 0.5 to 3 s each. */
  'flapping-disk',
  /** A file takes all of the file system of a node, or all but 16 MiB. */
  'full-disk',
  /** One bit in the log or the newest snapshot changes while the node is down. The node must notice it, and is replaced. */
  'bit-flip',
  /** A node starts with an empty disk, and is replaced under load. */
  'wipe',
  /** One or two nodes are removed, running or killed. They start with `--join` and their old data, and are added again. */
  'resize',
  ...SECURITY_FAULTS,
] as const;
export type FaultKind = (typeof ALL_FAULTS)[number];

/** Groups of kinds, by name. `--faults kill` selects the group `kill`, not only the kind of the same name. */
export const GROUPS: Readonly<Record<string, readonly FaultKind[]>> = {
  kill: ['kill', 'kill-two', 'kill-all'],
  partition: ['cut-one', 'cut-link', 'cut-one-way', 'cut-halves', 'cut-leader'],
  network: ['cut-one', 'cut-link', 'cut-one-way', 'cut-halves', 'cut-leader', 'delay', 'loss'],
  disk: ['slow-disk', 'hung-disk', 'flapping-disk', 'full-disk', 'bit-flip', 'wipe'],
  sick: ['starve', 'cut-link', 'cut-one-way', 'loss', 'slow-disk', 'hung-disk', 'flapping-disk'],
  membership: ['wipe', 'resize', 'transfer'],
  security: SECURITY_FAULTS,
};

/** Returns the selected kinds in the order of `ALL_FAULTS`, or an error message if a name is unknown. */
export function faultsOf(words: readonly string[]): FaultKind[] | string {
  const wanted = new Set<FaultKind>();
  for (const word of words) {
    const kind = ALL_FAULTS.find((one) => one === word);
    const kinds = GROUPS[word] ?? (kind === undefined ? [] : [kind]);
    if (kinds.length === 0) {
      return `--faults ${word}: unknown fault; use any of ${[...new Set([...ALL_FAULTS, ...Object.keys(GROUPS)])].join(', ')}`;
    }
    for (const one of kinds) wanted.add(one);
  }
  return ALL_FAULTS.filter((kind) => wanted.has(kind));
}
