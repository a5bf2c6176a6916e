/** Faults that need TLS and access control. */
export const SECURITY_FAULTS = ['revoke-token', 'rotate-token', 'renew-cert'] as const;

/** All faults, by the names that `--faults` and the summary use. docs/internals/chaos.md describes them. */
export const ALL_FAULTS = [
  'kill',
  'kill-two',
  'kill-all',
  'pause',
  'starve',
  'restart',
  'transfer',
  'cut-one',
  'cut-link',
  'cut-one-way',
  'cut-halves',
  'cut-leader',
  'delay',
  'loss',
  'clock',
  'slow-disk',
  'hung-disk',
  'flapping-disk',
  'full-disk',
  'bit-flip',
  'wipe',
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
