/** The fields of a `.cpuprofile` that are used here (Chrome DevTools Protocol, Profiler.Profile). */
export interface Profile {
  readonly nodes: readonly {
    readonly id: number;
    readonly callFrame: { readonly functionName: string; readonly url: string };
    readonly children?: readonly number[];
  }[];
  readonly samples: readonly number[];
  /** Time before each sample, in microseconds. */
  readonly timeDeltas: readonly number[];
}

const IDLE = '(idle)';
/** Names under which the time of the JavaScript engine is shown. This time belongs to no source file. */
const ENGINE_NAMES = new Map([
  ['(garbage collector)', 'garbage collector'],
  ['(program)', 'engine and system'],
]);
/** Source file in which only the leader spends noticeable time. Followers only run its check for leadership. */
const LEADER_FILE = '/src/cluster/node/proposals/batch-sequencer.js';
const EVENT_LOOP = 'event loop of Node';
/** Frames whose time is left out: process startup, and the emptying of queues between loads. */
const EXCLUDED = [
  (url: string): boolean =>
    url.startsWith('node:internal/modules/') || url.startsWith('node:internal/bootstrap/'),
  (url: string, name: string): boolean =>
    url.endsWith('/src/cluster/state/sweeps/sweeps.js') && name === 'purge',
];

/**
 * Returns the time of the main thread by module, in microseconds. Here a module is a folder such as `src/cluster/state`, the generated code in
 * `proto`, or a package. Time inside Node.js and the operating system counts for the module that made the call. If no module made it
 * (for example a read from a socket), the time counts for the event loop. The garbage collector and the rest of the JavaScript
 * engine have entries of their own.
 */
export function modules(profile: Profile): Map<string, number> {
  const byId = new Map(profile.nodes.map((node) => [node.id, node]));
  const parents = new Map<number, number>();
  for (const { id, children = [] } of profile.nodes) for (const child of children) parents.set(child, id);
  const known = new Map<number, string | null>();
  const place = (id: number): string | null => {
    const before = known.get(id);
    if (before !== undefined) return before;
    const { functionName, url } = byId.get(id)!.callFrame;
    const parent = parents.get(id);
    const above = parent === undefined ? EVENT_LOOP : place(parent);
    let module: string | null;
    if (functionName === IDLE || above === null || EXCLUDED.some((is) => is(url, functionName)))
      module = null;
    else module = ENGINE_NAMES.get(functionName) ?? moduleOf(url) ?? above;
    known.set(id, module);
    return module;
  };
  const out = new Map<string, number>();
  for (const [i, id] of profile.samples.entries()) {
    const module = place(id);
    if (module !== null) out.set(module, (out.get(module) ?? 0) + profile.timeDeltas[i]!);
  }
  return out;
}

/**
 * Returns the time spent in code that only the leader runs, in microseconds. Among the profiles of a cluster, that of the leader
 * has the largest value.
 */
export function leaderTimeUs(profile: Profile): number {
  const leaderFrameIds = new Set<number>();
  for (const { id, callFrame } of profile.nodes)
    if (callFrame.url.endsWith(LEADER_FILE)) leaderFrameIds.add(id);
  return profile.samples.reduce(
    (sum, id, i) => sum + (leaderFrameIds.has(id) ? profile.timeDeltas[i]! : 0),
    0,
  );
}

/** Returns the module of a source file; null for other code, such as that of Node.js. */
function moduleOf(url: string): string | null {
  const own = /\/dist\/src\/([^/]+\/[^/]+)\//.exec(url);
  if (own !== null) return `src/${own[1]}`;
  if (/\/dist\/proto\//.test(url)) return 'proto';
  const packaged = /\/node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(url);
  return packaged === null ? null : packaged[1]!;
}
