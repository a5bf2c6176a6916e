import { describe, expect, it } from 'vitest';
import { leaderTimeUs, modules, type Profile } from '../../bench/budget/modules.js';

/** Builds a CPU profile with one sample per frame. `parent`: index of the calling frame, -1 for none. `us`: own time, µs. */
function profile(frames: readonly [name: string, url: string, parent: number, us: number][]): Profile {
  const nodes = frames.map(([functionName, url], id) => ({
    id,
    callFrame: { functionName, url },
    children: frames.flatMap(([, , parent], child) => (parent === id && child !== id ? [child] : [])),
  }));
  return { nodes, samples: frames.map((_, id) => id), timeDeltas: frames.map(([, , , us]) => us) };
}

describe('the analysis of a CPU profile', () => {
  it('counts time inside Node.js and the system for the module that made the call', () => {
    const made = modules(
      profile([
        ['(root)', '', -1, 0],
        ['(idle)', '', 0, 1_000],
        ['(program)', '', 0, 5],
        ['(garbage collector)', '', 0, 7],
        ['processImmediate', 'node:internal/timers', 0, 1],
        ['#write', 'file:///x/dist/src/cluster/storage/wal.js', 4, 10],
        ['toString', '', 5, 20],
        ['apply', 'file:///x/dist/src/cluster/state/core.js', 4, 30],
        ['purge', 'file:///x/dist/src/cluster/state/sweeps/sweeps.js', 7, 99],
        ['drop', 'file:///x/dist/src/cluster/state/jobs/lifecycle.js', 8, 99],
        ['onStreamRead', 'node:internal/stream_base_commons', 0, 2],
        ['push', 'file:///x/node_modules/@grpc/grpc-js/build/src/call.js', 10, 3],
        ['decode', 'file:///x/dist/proto/gen/job.js', 11, 4],
        ['evaluate', 'node:internal/modules/esm/loader', 0, 500],
        ['set up', 'file:///x/dist/src/tools/cli/main.js', 13, 500],
      ]),
    );
    expect(Object.fromEntries(made)).toEqual({
      'engine and system': 5,
      'garbage collector': 7,
      'event loop of Node': 3,
      'src/cluster/storage': 30,
      'src/cluster/state': 30,
      '@grpc/grpc-js': 3,
      proto: 4,
    });
  });

  it('identifies the leader by code that only the leader runs', () => {
    const sequencer = 'file:///x/dist/src/cluster/node/proposals/batch-sequencer.js';
    const made = profile([
      ['(root)', '', -1, 0],
      ['flush', sequencer, 0, 7],
      ['apply', 'file:///x/dist/src/cluster/state/core.js', 1, 30],
      ['accept', sequencer, 0, 5],
    ]);
    expect(leaderTimeUs(made)).toBe(12);
  });
});
