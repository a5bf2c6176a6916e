import type { SeededRandom } from '../../simulator/random.js';
import { bothDirections, type Condition, type Direction } from '../links/conditions.js';
import type { Stage } from '../stage.js';
import { alwaysAvailable, type Fault, shuffled } from './fault.js';
import type { FaultKind } from './kinds.js';

const CUT_MS = [500, 10_000] as const;
const IMPAIRED_MS = [2_000, 12_000] as const;
const LOSS_PERMILLE = [20, 300] as const;
const DELAY_MS = [5, 150] as const;
/** Share of `cut-halves` faults that separate every node from all others, in percent. */
const ALL_ISOLATED_PERCENT = 20;

/** The affected directions, their condition during the fault, and a description for the log. */
interface NetworkFault {
  readonly directions: readonly Direction[];
  readonly condition: Partial<Condition>;
  readonly description: string;
}

function networkFault(
  kind: FaultKind,
  sequence: Fault['sequence'],
  lasts: readonly [number, number],
  choose: (stage: Stage, random: SeededRandom) => Promise<NetworkFault | null>,
): Fault {
  const isDelay = kind === 'delay';
  return {
    kind,
    sequence,
    unavailableReason: alwaysAvailable,
    inject: async (stage, random) => {
      const chosen = await choose(stage, random);
      if (chosen === null) return null;
      const { network } = stage;
      const count = async (): Promise<number> => (isDelay ? network.delayed() : network.held());
      const before = await count();
      const remove = stage.conditions.add(chosen.directions, chosen.condition);
      return {
        description: chosen.description,
        lastsMs: random.between(...lasts),
        heal: async () => {
          const effective = (await count()) > before;
          remove();
          return effective;
        },
      };
    },
  };
}

const cut = { cut: true };

function others(stage: Stage, names: readonly string[]): string[] {
  return stage.names.filter((name) => !names.includes(name));
}

function isolate(stage: Stage, name: string): NetworkFault {
  return {
    directions: bothDirections([name], others(stage, [name])),
    condition: cut,
    description: `${name} isolated`,
  };
}

/** Blocks either the outgoing or the incoming traffic of a random node. The block affects all its peers or only one of them. */
function oneWay(stage: Stage, random: SeededRandom): NetworkFault {
  const [name, ...rest] = shuffled(stage.names, random) as [string, ...string[]];
  const far = random.chance(500) ? rest : rest.slice(0, 1);
  const blocksSending = random.chance(500);
  const directions = far.map((other) =>
    blocksSending ? { from: name, to: other } : { from: other, to: name },
  );
  const shown = blocksSending ? `blocked from ${name} to` : `blocked to ${name} from`;
  return { directions, condition: cut, description: `${shown} ${far.join(', ')}` };
}

function splitCluster(stage: Stage, random: SeededRandom): NetworkFault {
  const names = shuffled(stage.names, random);
  if (random.below(100) < ALL_ISOLATED_PERCENT) {
    return { directions: bothDirections(names, names), condition: cut, description: 'every node isolated' };
  }
  const minority = names.slice(0, names.length >> 1);
  const majority = others(stage, minority);
  return {
    directions: bothDirections(minority, majority),
    condition: cut,
    description: `${minority.join(', ')} | ${majority.join(', ')}`,
  };
}

async function leaderAlone(stage: Stage): Promise<NetworkFault | null> {
  const leader = await stage.leader();
  return leader === null ? null : isolate(stage, leader.name);
}

/** Picks at random either the connections of one node or all connections. Returns both directions of each. */
function randomDirections(
  stage: Stage,
  random: SeededRandom,
): { readonly directions: Direction[]; readonly affected: string } {
  const { names } = stage;
  if (random.chance(300)) return { directions: bothDirections(names, names), affected: 'all' };
  const name = random.pick(names);
  return { directions: bothDirections([name], others(stage, [name])), affected: name };
}

export const NETWORK_FAULTS: readonly Fault[] = [
  networkFault('cut-one', 'nodes', CUT_MS, async (stage, random) => isolate(stage, random.pick(stage.names))),
  networkFault('cut-link', 'nodes', CUT_MS, async (stage, random) => {
    const [one, other] = shuffled(stage.names, random) as [string, string];
    return { directions: bothDirections([one], [other]), condition: cut, description: `${one} | ${other}` };
  }),
  networkFault('cut-one-way', 'nodes', CUT_MS, async (stage, random) => oneWay(stage, random)),
  networkFault('cut-halves', 'nodes', CUT_MS, async (stage, random) => splitCluster(stage, random)),
  networkFault('cut-leader', 'nodes', CUT_MS, leaderAlone),
  networkFault('delay', 'beside', IMPAIRED_MS, async (stage, random) => {
    const { directions, affected } = randomDirections(stage, random);
    const delayMs = Math.round(random.between(...DELAY_MS));
    return { directions, condition: { delayMs }, description: `${affected}, ${delayMs} ms` };
  }),
  networkFault('loss', 'beside', IMPAIRED_MS, async (stage, random) => {
    const { directions, affected } = randomDirections(stage, random);
    const lossPermille = Math.round(random.between(...LOSS_PERMILLE));
    return {
      directions,
      condition: { lossPermille },
      description: `${affected}, ${(lossPermille / 10).toFixed(1)} %`,
    };
  }),
];
