/** The verdict of a node for `doctor` and `status`. It has no texts of errors, because their callers may be unable to read jobs. */
import { nextTurn } from '../../shared/base/time/clock.js';
import { type Board, boardFacts } from './board/board.js';
import { FunctionFigures } from './board/function-figures.js';
import type { NodeReports } from './board/node-reports.js';
import type { LiveSource } from './source.js';
import { type Finding, severityRank, verdict } from './verdict.js';
import { Top } from './views/lists.js';

export const PROBLEMS_SHOWN = 20;
const ROWS_PER_TURN = 2_000;

export interface Problems {
  readonly findings: readonly Finding[];
  /** Number of further functions with problems. */
  readonly unlisted: number;
}

/** Orders functions as `bySeverity` orders their problems, without creating the texts. */
export function urgency(fn: FunctionFigures): number {
  const kind = fn.problem!;
  const weight = kind === 'failing' ? fn.failedPerMinute : kind === 'failed' ? fn.unacknowledged : fn.waiting;
  return weight - severityRank(kind) * 2 ** 40;
}

/** The functions whose problems are shown. The most urgent one of each namespace comes first, so that one team cannot hide the others. */
export class Troubled {
  readonly #all = new Top<FunctionFigures>(PROBLEMS_SHOWN);
  readonly #first = new Map<string, FunctionFigures>();

  get total(): number {
    return this.#all.total;
  }

  add(fn: FunctionFigures): void {
    this.#all.add(fn, urgency(fn));
    const other = this.#first.get(fn.namespace);
    if (other === undefined || urgency(fn) > urgency(other)) this.#first.set(fn.namespace, fn);
  }

  items(): FunctionFigures[] {
    const first = new Top<FunctionFigures>(PROBLEMS_SHOWN);
    for (const fn of this.#first.values()) first.add(fn, urgency(fn));
    return [...new Set([...first.items(), ...this.#all.items()])].slice(0, PROBLEMS_SHOWN);
  }
}

/** `board` is null if the dashboard is off. A single reading then decides. Rejects with NO_LEADER while the node has no state. */
export async function presentProblems(
  source: LiveSource,
  reports: NodeReports,
  board: Board | null,
): Promise<Problems> {
  const { inspector } = source.core();
  const troubled = new Troubled();
  const add = (fn: FunctionFigures): void => {
    if (fn.problem !== null) troubled.add(fn);
  };
  await board?.freshen();
  const now = board?.now || source.node.wallMs();
  if (board !== null) board.functions.all.forEach(add);
  else {
    const reading = await source.readQueues();
    for (const row of reading.names.functions.keys()) {
      add(FunctionFigures.once(reading.view(row), now, inspector));
      if ((row + 1) % ROWS_PER_TURN === 0) await nextTurn(source.clock);
    }
  }
  const functions = troubled.items();
  const view = await source.node.cluster({ consistency: 'eventual', minRevision: 0 });
  const findings = verdict({ now, cluster: boardFacts(source, reports, view), functions });
  return { findings, unlisted: troubled.total - functions.length };
}
