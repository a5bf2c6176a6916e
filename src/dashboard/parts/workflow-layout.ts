import type { StepRow } from '../../server/dashboard-backend/group-types.js';

/*
 * Places the steps of a workflow in columns, from left to right. A step stands one column after its latest predecessor. The lines of
 * a step that cross a column share one free cell of it, so no line runs behind a step.
 */

export interface Cell {
  readonly column: number;
  readonly row: number;
}

export interface Layout {
  /** For each step: its own cell, and then the free cells of its lines in the following columns. */
  readonly paths: readonly (readonly Cell[])[];
  readonly columns: number;
  readonly rows: number;
}

export function layOut(steps: readonly Pick<StepRow, 'after'>[]): Layout {
  const predecessors = steps.map(({ after }) =>
    after.map(([position]) => position).filter((position) => position >= 0),
  );
  /** The first and the last column of each path. */
  const spans: { readonly first: number; last: number }[] = [];
  for (const before of predecessors) {
    const first = Math.max(0, ...before.map((position) => spans[position]!.first + 1));
    for (const position of before) spans[position]!.last = Math.max(spans[position]!.last, first - 1);
    spans.push({ first, last: first });
  }
  const columns = Math.max(0, ...spans.map(({ first }) => first + 1));
  const paths = steps.map((): Cell[] => []);
  let rows = 0;
  for (let column = 0; column < columns; column++) {
    // A cell is best placed level with the cells from which its lines come.
    const wishes = spans.flatMap(({ first, last }, position) => {
      if (column < first || column > last) return [];
      const sources = column === first ? predecessors[position]! : [position];
      const sum = sources.reduce((all, source) => all + paths[source]!.at(-1)!.row, 0);
      return { position, wish: sum / (sources.length || 1), isLine: column > first };
    });
    let row = -1;
    for (const { position, wish } of wishes.sort((a, b) => a.wish - b.wish || +a.isLine - +b.isLine)) {
      row = Math.max(row + 1, Math.floor(wish));
      paths[position]!.push({ column, row });
    }
    rows = Math.max(rows, row + 1);
  }
  return { paths, columns, rows };
}
