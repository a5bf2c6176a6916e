import type { FunctionSort } from '../../../server/dashboard-backend/view-types.js';
import { CliError } from '../cli-error.js';
import type { ClusterFlags } from '../cluster/cluster-client.js';
import { type CliContext, print, printJson } from '../context.js';
import { isTerminal } from '../output/terminal.js';
import { findDashboard } from './addresses.js';
import { type Board, boardJson, type Selection } from './board.js';
import { Display } from './display.js';
import { Feed } from './feed.js';
import { boardLines, sourceText } from './frame.js';

export interface TopFlags extends ClusterFlags {
  readonly sort: FunctionSort;
  readonly filter?: string;
  readonly limit: number;
  readonly once?: boolean;
  readonly http?: string;
}

const SILENCE_MS = 5_000;
/** A node sends its status every second, so a shorter limit would end a healthy connection. */
const SILENCE_MS_MIN = 2_000;
const PLAIN_WIDTH = 80;

/** Shows the interactive board in a terminal, and otherwise prints the board once. */
export async function runTop(context: CliContext, flags: TopFlags): Promise<void> {
  const { sort, filter: find = '', namespace, limit: rows } = flags;
  const selection: Selection = { sort, find, namespace, from: 0, rows };
  const silenceMs = Math.max(SILENCE_MS_MIN, flags.timeout ?? SILENCE_MS);
  const feed = new Feed(await findDashboard(context, flags), selection, silenceMs);
  const { stdin, environment } = context;
  const isInteractive = isTerminal(context.stdout) && isTerminal(stdin) && environment.TERM !== 'dumb';
  if (isInteractive && !flags.once && !flags.json) return new Display(context, feed, selection).run();

  const printed = new AbortController();
  const board = (first: Board): void => {
    printed.abort();
    if (flags.json) printJson(context, boardJson(first));
    else print(context, plainText(first, selection));
  };
  await feed.run({ board, lost: () => {} }, AbortSignal.any([printed.signal, context.signal]));
  if (!printed.signal.aborted) throw new CliError('INTERRUPTED', 'stopped');
}

function plainText(board: Board, selection: Selection): string {
  const { lines, shown } = boardLines(board, selection, PLAIN_WIDTH, Infinity);
  return [...lines.map(({ text }) => text.trimEnd()), '', sourceText(board, selection, shown)].join('\n');
}
