import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type RealNode, until } from '../../support/real-cluster.js';
import { ENTRY } from '../../support/root.js';
import type { Stage } from '../stage.js';
import { alwaysAvailable, type Fault, namesOf, shuffled, someNode } from './fault.js';

const TIMEOUT_MS = 120_000;
const COMMAND_TIMEOUT_MS = 40_000;
const RETRY_MS = 500;
/** Time for which the cluster stays small. */
const SMALL_MS = [1_000, 4_000] as const;

/**
 * Runs `gearmesh cluster KIND NODES` at the nodes `through` until it succeeds, as an operator would. After a timeout, reports a
 * finding and returns false.
 */
async function change(
  stage: Stage,
  kind: 'add' | 'remove' | 'promote' | 'replace',
  nodes: readonly RealNode[],
  through = stage.cluster.nodes.filter((one) => !nodes.includes(one)),
): Promise<boolean> {
  const end = stage.now() + TIMEOUT_MS;
  const flags = [
    '--endpoint',
    through.map((one) => one.grpc).join(','),
    ...(stage.security?.secure.adminFlags ?? []),
  ];
  const args = [ENTRY, 'cluster', kind, ...nodes.map(({ name }) => name), ...flags];
  const outputs = new Set<string>();
  while (stage.now() < end) {
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const timeout = setTimeout(() => child.kill('SIGKILL'), COMMAND_TIMEOUT_MS);
    const output = Promise.all([text(child.stdout), text(child.stderr)]);
    const [code] = (await once(child, 'exit')) as [number | null];
    clearTimeout(timeout);
    const last = (await output).join('').trim();
    outputs.add(code === null ? `${last} (killed at the time limit)` : last);
    // An earlier attempt with an unknown outcome may have removed the nodes.
    if (code === 0 || (kind === 'remove' && last.includes('is not a member'))) return true;
    await sleep(RETRY_MS);
  }
  stage.reportFinding(
    `cluster ${kind} ${namesOf(nodes)} did not succeed within ${TIMEOUT_MS / 1_000} s: ${[...outputs].join('\n')}`,
  );
  return false;
}

/** Takes a node with an empty disk back, and waits until it is ready. */
export async function replace(stage: Stage, node: RealNode): Promise<boolean> {
  return (await change(stage, 'replace', [node])) && stage.ensureReady(node);
}

/** Starts removed nodes with their old data, and makes them voters again. */
async function addAgain(stage: Stage, nodes: readonly RealNode[]): Promise<boolean> {
  for (const node of nodes) {
    await node.end('SIGKILL');
    if (!node.flags.includes('--join')) node.flags = [...node.flags, '--join'];
    node.start();
  }
  if (!(await change(stage, 'add', nodes))) return false;
  // With an even number of nodes, one is still a learner.
  for (const node of stage.cluster.nodes.length % 2 === 0 ? nodes : [])
    if (!(await change(stage, 'promote', [node]))) return false;
  return (await Promise.all(nodes.map((node) => stage.ensureReady(node)))).every(Boolean);
}

/** The cluster shrinks by one or two nodes, running or dead, and grows again. */
export const RESIZE: Fault = {
  kind: 'resize',
  sequence: 'nodes',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const all = stage.cluster.nodes;
    const chosen = new Set([await someNode(stage, random), ...shuffled(all, random)]);
    const nodes = [...chosen].slice(0, Math.min(all.length - 1, random.pick([1, 2])));
    if (nodes.length === 0) return null;
    const areDead = nodes.length * 2 < all.length && random.chance(500);
    stage.isResizing = true;
    while (stage.hasWrongClock) await sleep(RETRY_MS);
    for (const node of nodes) stage.markDown(node);
    if (areDead) await Promise.all(nodes.map((node) => node.end('SIGKILL')));
    const logged = nodes.map((node) => node.log().length);
    const isRemoved = await change(stage, 'remove', nodes);
    const haveNoticed = (): boolean =>
      nodes.every((node, i) => node.log().includes('node.removed', logged[i]));
    if (isRemoved && !areDead) {
      await until(TIMEOUT_MS, haveNoticed).catch(() =>
        stage.reportFinding(`not all of ${namesOf(nodes)} noticed their removal`),
      );
    }
    return {
      description: `without ${namesOf(nodes)}${areDead ? ', killed before' : ''}`,
      lastsMs: random.between(...SMALL_MS),
      heal: async () => {
        const isAdded = await addAgain(stage, nodes);
        for (const node of nodes) stage.markUp(node);
        stage.isResizing = false;
        return isRemoved && isAdded;
      },
    };
  },
};
