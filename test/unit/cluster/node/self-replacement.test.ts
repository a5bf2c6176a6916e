import { expect, it } from 'vitest';
import { SelfReplacement } from '../../../../src/cluster/node/cluster/self-replacement.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { newWorld, pass } from './parts.js';

/** Resumes with this note. The first request is refused, and `then` happens during the second. Returns what the node did. */
async function resumed(note: object, then: 'vote' | 'stop' | 'disk fault'): Promise<string[]> {
  const world = newWorld();
  const done: string[] = [];
  const isOver = (): boolean => done.length >= 2;
  const replacement = new SelfReplacement({
    options: {
      name: 'n1',
      clock: world.clock(0),
      log: SILENT_LOG,
      transport: { isConnected: () => true, hello: () => ({ clusterId: 'c' }) },
      onFatal: (error: Error) => done.push(`fatal ${error.message}`),
    },
    directory: {
      readNote: async () => note,
      writeNote: async () => {
        if (then === 'disk fault') throw new Error('disk fault');
        done.push('note');
      },
    },
    requests: {
      request: async (peer: string) => {
        if (done.push(peer) === 1) throw new Error('no leader');
      },
    },
    names: () => ['n2', 'n3'],
    booted: () =>
      isOver() ? { raftId: 1, consensus: { status: () => ({ membership: { voters: [1] } }) } } : null,
    isStopped: () => then === 'stop' && isOver(),
  } as never);
  await replacement.resume();
  await pass(world, 60_000);
  return done;
}

it.each([
  ['vote', ['n2', 'n3', 'note']],
  ['stop', ['n2', 'n3']],
  ['disk fault', ['n2', 'n3', 'fatal disk fault']],
] as const)(
  'a node that replaces its disk asks the next peer after a refusal, and ends with a %s',
  async (then, steps) => {
    expect(await resumed({ clusterId: 'c', done: false }, then)).toEqual(steps);
  },
);

it('a node requests no replacement because of a malformed note', async () => {
  expect(await resumed({ clusterId: 'c', done: 0 }, 'vote')).toEqual([]);
});
