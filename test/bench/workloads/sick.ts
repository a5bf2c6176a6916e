import { whyNoStalls } from '../../support/disk-stall.js';
import type { Context } from '../context.js';
import type { Peer } from '../peers/peer.js';
import { RabbitCluster, rabbitmq } from '../peers/rabbitmq.js';
import { COMPARED, CONDITIONS } from '../sick/conditions.js';
import { gearmeshPauses } from '../sick/gearmesh.js';
import type { Pauses } from '../sick/measure.js';
import { rabbitPauses } from '../sick/rabbitmq.js';
import type { Unrest } from '../unrest.js';

const SECONDS_MIN = 5;
const COLUMNS = [
  'condition'.padEnd(20),
  'sick node',
  'accepts, ms',
  'starts, ms',
  'at the end, ms',
  'errors',
  'elections',
  'node.sick',
  'effect',
];

const line = (cells: readonly (string | number)[]): string =>
  `| ${cells.map((cell, i) => String(cell).padEnd(COLUMNS[i]!.length)).join(' | ')} |`;

/** Prints a table of the longest pauses while one node is sick (W27). Returns the names of the rows that failed. */
export async function sickNode({ report, options }: Context, peers: readonly Peer[]): Promise<string[]> {
  const why = whyNoStalls();
  report.add('W27', why === '' ? line(COLUMNS) : `skipped: ${why}`, {});
  if (why !== '') return [];
  const failed: string[] = [];
  const addRow = async (
    side: string,
    name: string,
    role: string,
    work: Promise<Pauses & Partial<Unrest>>,
  ): Promise<void> => {
    const title = `${side} ${name}`.trim();
    const row = { side, label: `${name} ${role}` };
    try {
      const { effect, sickLines, ...figures } = await work;
      const { acceptPause, startPause, endMedian, errors, leaderChanges = '' } = figures;
      const atEnd = Number.isFinite(endMedian) ? endMedian.toFixed(1) : 'no answer';
      const times = [acceptPause.toFixed(0), startPause.toFixed(0), atEnd];
      report.add(
        'W27',
        line([title, role, ...times, errors, leaderChanges, sickLines?.length ?? '', effect]),
        figures,
        row,
      );
    } catch (error) {
      failed.push(`W27 ${title} ${role}`);
      report.add('W27', line([title, role, `failed: ${String(error)}`]), {}, row);
    }
  };
  const secondsOf = (name: string): number =>
    Math.max(options.seconds, CONDITIONS[name]!.seconds ?? SECONDS_MIN);
  const { conditions, roles } = options.sick;
  for (const name of conditions) {
    for (const role of roles)
      await addRow('', name, role, gearmeshPauses(CONDITIONS[name]!, role, secondsOf(name)));
  }
  const compared = Object.entries(COMPARED).filter(([name]) => conditions.includes(name));
  if (compared.length === 0 || !peers.includes(rabbitmq)) return failed;
  const cluster = await RabbitCluster.start({ canStall: true });
  for (const [name, stall] of compared) {
    for (const role of roles)
      await addRow(rabbitmq.name, name, role, rabbitPauses(cluster, stall, role, secondsOf(name)));
  }
  await cluster.stop();
  return failed;
}
