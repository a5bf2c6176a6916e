import { describe, expect, it } from 'vitest';
import type { ClusterMember, ClusterView, NodeApi } from '../../../../../src/cluster/node/index.js';
import { safeToStop } from '../../../../../src/server/process/kubernetes/safe-stop.js';
import { DeletedError } from '../../../../../src/server/process/kubernetes/stateful-set.js';
import { systemRandom } from '../../../../../src/shared/common/random.js';
import { logTo } from '../../../../support/log.js';
import { isPending } from '../../../../support/pending.js';
import { ManualClock } from '../../api/grpc/manual-clock.js';

/** One letter for each member: s serves, x is unreachable, l is a learner. */
function viewOf(letters: string, leader = 'g-0'): ClusterView {
  const members = [...letters].map((letter, i) => ({
    name: `g-${i}`,
    role: letter === 'l' ? 'learner' : 'follower',
    condition: letter === 'x' ? 'unreachable' : 'serving',
    appliedIndex: 1,
    commitIndex: 1,
  }));
  return { leader, members: members as ClusterMember[] as ClusterView['members'] } as ClusterView;
}

function stop(ordinal: number, letters: string, replicas: number | Error, phase: NodeApi['phase'] = 'ready') {
  const clock = new ManualClock();
  const state = {
    view: viewOf(letters),
    replicas,
    lines: [] as string[],
    missingPods: 0,
    areAllSignalled: false,
  };
  const stopped = safeToStop(
    { name: `g-${ordinal}`, phase, cluster: async () => state.view },
    {
      prefix: 'g',
      scale: async () =>
        state.replicas instanceof Error
          ? Promise.reject(state.replicas)
          : { replicas: state.replicas, pods: state.replicas - state.missingPods },
    },
    {
      signalled: () => {},
      request: async () => ({ ok: true, reason: '' }),
      areAllSignalled: async () => state.areAllSignalled,
    },
    {
      clock,
      random: { ...systemRandom, below: () => 0 },
      log: logTo(({ message }) => state.lines.push(message)),
    },
  );
  const waitsAfter = (seconds: number) => clock.walk(seconds * 1_000, 1_000).then(() => isPending(stopped));
  return { state, waitsAfter };
}

describe('a node after SIGTERM', () => {
  it.each<[string, ...Parameters<typeof stop>]>([
    ['a majority remains', 2, 'sss', 3],
    ['three of five remain', 4, 'xssss', 5],
    ['it is the only member', 0, 's', 1],
    ['it is a learner', 3, 'xssl', 5],
    ['it was removed', 3, 'xss', 3],
    ['it has not joined', 2, 'xss', 3, 'forming'],
    ['all pods stop', 2, 'xss', 0],
    ['the StatefulSet was deleted', 2, 'xss', new DeletedError()],
  ])('stops if %s', async (_, ...given) => {
    expect(await stop(...given).waitsAfter(1)).toBe(false);
  });

  it.each<[string, ...Parameters<typeof stop>]>([
    ['another one of three is down', 2, 'xss', 3],
    ['the API server does not answer either', 2, 'xss', new Error()],
    ['two others of five are down', 4, 'xxsss', 5],
    ['two others of five are scaled down', 2, 'sssss', 3],
    ['it is scaled down and still a member', 4, 'sssss', 3],
    ['it is scaled down below three', 2, 'sss', 1],
    ['it is the only voter of three members', 0, 'sll', 3],
  ])('waits if %s', async (_, ...given) => {
    expect(await stop(...given).waitsAfter(120)).toBe(true);
  });

  it('logs its reason once, and stops when the other node is back', async () => {
    const { state, waitsAfter } = stop(2, 'xss', 3);
    await waitsAfter(5);
    expect(state.lines).toEqual([expect.stringContaining('waiting for g-0 (unreachable)')]);
    state.view = viewOf('sss');
    expect(await waitsAfter(1)).toBe(false);
  });

  it.each([
    [1, true, false],
    [0, true, true],
    [1, false, true],
  ])(
    'after a minute with %i missing pods, and signals for all nodes: %s, waits: %s',
    async (missingPods, areAllSignalled, waits) => {
      const { state, waitsAfter } = stop(2, 'xss', 3);
      await waitsAfter(100);
      Object.assign(state, { missingPods, areAllSignalled });
      expect(await waitsAfter(55)).toBe(true);
      expect(await waitsAfter(10)).toBe(waits);
    },
  );

  it('stops after a minute if all nodes have their signals and the API server does not answer', async () => {
    const { state, waitsAfter } = stop(2, 'xss', new Error());
    state.areAllSignalled = true;
    expect(await waitsAfter(55)).toBe(true);
    expect(await waitsAfter(10)).toBe(false);
  });

  it('waits through an election, but not for a lost majority', async () => {
    const { state, waitsAfter } = stop(2, 'xss', 3);
    await waitsAfter(30);
    state.view = viewOf('xss', '');
    expect(await waitsAfter(8)).toBe(true);
    expect(await waitsAfter(3)).toBe(false);
  });
});
