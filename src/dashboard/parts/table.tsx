import type { ComponentChildren, VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { counted } from '../../shared/base/text/phrases.js';
import { Icon } from './icon.js';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Width, rem. Columns without one share the remaining space. */
  readonly width?: number;
  /** On a phone, `wide` takes a whole line and `minor` is left out. */
  readonly kind?: 'number' | 'wide' | 'minor' | 'number minor' | 'buttons';
  /** Order that the first click on the title selects. A leading `-` means descending. */
  readonly sort?: string;
}

interface TableProps<Row> {
  readonly label: string;
  /** What one row is, in the singular. */
  readonly noun: string;
  /** The first column names the row. */
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  /** Identifies the query that the rows answer. Rows of another query replace the old ones at once. */
  readonly query?: string;
  readonly sort?: string;
  readonly onSort?: (sort: string) => void;
  /** Form on a phone. Default: `blocks`, with the title of its column above each value. */
  readonly phone?: 'columns' | 'blocks' | 'blocks unlabelled';
}

/**
 * A table whose rows keep their positions while the pointer or the keyboard focus is in them, so that a click hits the intended
 * row. Their values still change. Rows that have left the list keep their last values and lose their buttons.
 */
export function Table<Row>(props: TableProps<Row>): VNode {
  const { columns, rows, keyOf, query } = props;
  const area = useRef<HTMLDivElement>(null);
  const shown = useRef({ rows, query });
  const [, setRenders] = useState(0);
  const render = (): void => setRenders((count) => count + 1);
  // A touch screen keeps `:hover` after a tap, so the pointer is followed by events.
  const hasPointer = useRef(false);
  const isHeld =
    query === shown.current.query &&
    (hasPointer.current ||
      Boolean(area.current?.querySelector('tbody :focus-visible, .table-news :focus-visible')));
  const current = new Map(rows.map((row) => [keyOf(row), row]));
  shown.current = {
    query,
    rows: isHeld ? shown.current.rows.map((row) => current.get(keyOf(row)) ?? row) : rows,
  };
  const kept = shown.current.rows.filter((row) => current.has(keyOf(row))).length;
  const added = current.size - kept;
  const point = (isInside: boolean): void => {
    hasPointer.current = isInside;
    render();
  };
  const update = (): void => {
    shown.current = { rows, query };
    render();
  };
  return (
    <div
      ref={area}
      class={props.phone ?? 'blocks'}
      onPointerEnter={() => point(true)}
      onPointerLeave={() => point(false)}
      onFocusOut={() => setTimeout(render)}
    >
      {(added > 0 || kept < shown.current.rows.length) && (
        <div class="table-news">
          <button type="button" class="primary" onClick={update}>
            {added > 0 ? `Show ${counted(added, `new ${props.noun}`)}` : 'Update the list'}
          </button>
        </div>
      )}
      <table aria-label={props.label}>
        <colgroup>
          {columns.map(({ title, width }) => (
            <col key={title} style={{ width: width && `${width}rem` }} />
          ))}
        </colgroup>
        <thead>
          <tr>
            {columns.map((column) => (
              <Title key={column.title} column={column} sort={props.sort} onSort={props.onSort} />
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.current.rows.map((row) => (
            <tr key={keyOf(row)} class={current.has(keyOf(row)) ? undefined : 'gone'}>
              <th scope="row">{columns[0]!.cell(row)}</th>
              {columns.slice(1).map(({ title, kind, cell }) => (
                <td key={title} class={kind} data-label={title}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Title<Row>({
  column,
  sort,
  onSort,
}: { column: Column<Row> } & Pick<TableProps<Row>, 'sort' | 'onSort'>): VNode {
  const { title, kind, sort: first } = column;
  if (first === undefined || onSort === undefined) {
    return (
      <th scope="col" class={kind}>
        <span class={kind === 'buttons' ? 'spoken' : undefined}>{title}</span>
      </th>
    );
  }
  const field = first.replace('-', '');
  const order = sort === field ? 'ascending' : sort === `-${field}` ? 'descending' : undefined;
  const next = order === undefined ? first : order === 'ascending' ? `-${field}` : field;
  return (
    <th scope="col" class={kind} aria-sort={order}>
      <button type="button" class="sort" onClick={() => onSort(next)}>
        {title}
        {order !== undefined && <Icon name={order === 'ascending' ? 'up' : 'down'} />}
      </button>
    </th>
  );
}
