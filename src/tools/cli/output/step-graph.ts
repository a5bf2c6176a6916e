/** Draws the conditions between the steps of a workflow as lines of text, from top to bottom. */

interface GraphRow {
  readonly drawing: string;
  /** Position of the step that the row shows; undefined for a row that only continues lines. */
  readonly step?: number;
}

/**
 * `predecessors`: for each step, the positions of earlier steps for which it waits. A step keeps a column with a vertical line
 * until its last successor. A line that is only crossed stays unbroken.
 */
export function stepGraph(predecessors: readonly (readonly number[])[]): GraphRow[] {
  const lastSuccessor = new Map(predecessors.flatMap((all, step) => all.map((one) => [one, step] as const)));
  /** The step whose line is in each column. */
  const columns: (number | undefined)[] = [];
  const rows: GraphRow[] = [];
  for (const [step, before] of predecessors.entries()) {
    const lines = columns.map((owner) => (owner === undefined ? ' ' : '│')).join(' ');
    if (lines.trim() !== '') rows.push({ drawing: lines.trimEnd() });
    const joined = columns.flatMap((owner, column) => (before.includes(owner!) ? [column] : []));
    const ending = joined.filter((column) => lastSuccessor.get(columns[column]!) === step);
    const own = ending[0] ?? [...columns, undefined].indexOf(undefined);
    const [left, right] = [Math.min(own, ...joined), Math.max(own, ...joined)];
    const signAt = (column: number): string => {
      if (column === own) return '●';
      const signs = ending.includes(column) ? '└┴┘' : '├┼┤';
      if (joined.includes(column)) return signs[column === left ? 0 : column === right ? 2 : 1]!;
      return columns[column] !== undefined ? '│' : column > left && column < right ? '─' : ' ';
    };
    const cells = Array.from(
      { length: Math.max(columns.length, own + 1) },
      (_, column) => signAt(column) + (column >= left && column < right ? '─' : ' '),
    );
    rows.push({ drawing: cells.join('').trimEnd(), step });
    for (const column of ending) columns[column] = undefined;
    if (lastSuccessor.has(step)) columns[own] = step;
  }
  return rows;
}
