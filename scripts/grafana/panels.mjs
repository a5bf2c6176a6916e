// Turns the short description of a panel into Grafana's JSON. Links to a panel contain its `id`, so that never changes.

export const datasource = { type: 'prometheus', uid: `\${datasource}` };

const COLUMNS = 24;
const METRIC = /\b(job:[\w:]+|gearmesh_\w+|process_\w+|ALERTS\b|up\b)(\{)?/g;
const INSTANT = { instant: true, range: false };

/** Restricts each metric of a query to the cluster that the user has chosen. */
export const inCluster = (query) =>
  query.replace(METRIC, (_, name, brace) => `${name}{job="$job"${brace ? ', ' : '}'}`);

const refId = (index) => String.fromCharCode(65 + index);

const target = (query, index, fields) => ({
  refId: refId(index),
  datasource,
  expr: inCluster(query),
  ...fields,
});

/** `base` is the colour below the first limit. `limits` has the value from which each further colour applies. */
function thresholds([base, limits = {}]) {
  const steps = Object.entries(limits).map(([color, value]) => ({ color, value }));
  return { mode: 'absolute', steps: [{ color: base, value: null }, ...steps] };
}

/** `names` has `[text, colour]` for each value that is not shown as a number. */
function mapping(names) {
  const options = Object.entries(names).map(([value, [text, color]], index) => [
    value,
    { text, color, index },
  ]);
  return { type: 'value', options: Object.fromEntries(options) };
}

/** Settings for the series that a matcher selects. Undefined ones are left out. */
function override(matcher, options, settings) {
  const properties = Object.entries(settings).map(([id, value]) => ({ id, value }));
  return {
    matcher: { id: matcher, options },
    properties: properties.filter(({ value }) => value !== undefined),
  };
}

function panel(type, { id, title, description }, w, h) {
  return { id, type, title, description, datasource, gridPos: { h, w } };
}

export function row(id, title) {
  return { id, type: 'row', title, collapsed: false, gridPos: { h: 1, w: COLUMNS }, panels: [] };
}

/** One value on a coloured background. `missing` is its text and colour without data. */
export function stat({
  query,
  colors,
  names = {},
  missing = ['no data', 'orange'],
  unit = 'short',
  ...rest
}) {
  const index = Object.keys(names).length;
  const result = { text: missing[0], color: missing[1], index };
  const mappings = [
    ...(index > 0 ? [mapping(names)] : []),
    { type: 'special', options: { match: 'null+nan', result } },
  ];
  return {
    ...panel('stat', rest, 4, 3),
    targets: [target(query, 0, { legendFormat: '__auto', ...INSTANT })],
    fieldConfig: {
      defaults: {
        unit,
        decimals: 0,
        color: { mode: 'thresholds' },
        thresholds: thresholds(colors),
        mappings,
      },
      overrides: [],
    },
    options: {
      colorMode: 'background',
      graphMode: 'none',
      justifyMode: 'auto',
      orientation: 'auto',
      textMode: 'value',
      reduceOptions: { calcs: ['lastNotNull'], fields: '', values: false },
    },
    maxDataPoints: rest.maxDataPoints,
  };
}

/**
 * Lines over time. `lines` has a query for each legend, or `{ query, refId }`. `limit` draws a red line. `rightAxis` is the `refId` of
 * a query that has its own axis. `signed` lets the axis begin at another value than 0.
 */
export function graph({
  lines,
  unit = 'short',
  points = 'never',
  stacked,
  signed,
  limit,
  rightAxis,
  ...rest
}) {
  const custom = {
    drawStyle: 'line',
    lineWidth: 1,
    fillOpacity: stacked ? 20 : 5,
    showPoints: points,
    spanNulls: false,
    stacking: { mode: stacked ? 'normal' : 'none', group: 'A' },
    thresholdsStyle: limit && { mode: 'line' },
  };
  return {
    ...panel('timeseries', rest, rest.width, 8),
    targets: Object.entries(lines).map(([legendFormat, line], index) =>
      target(line.query ?? line, index, { legendFormat, refId: line.refId ?? refId(index) }),
    ),
    fieldConfig: {
      defaults: {
        unit,
        custom,
        min: signed ? undefined : 0,
        thresholds: limit && thresholds(['transparent', { red: limit }]),
      },
      overrides: rightAxis
        ? [override('byFrameRefID', rightAxis, { unit: 'short', 'custom.axisPlacement': 'right' })]
        : [],
    },
    options: {
      legend: { displayMode: 'list', placement: 'bottom', showLegend: true },
      tooltip: { mode: 'multi', sort: 'desc' },
    },
    interval: rest.interval,
  };
}

/** A row for each node, sorted by the first column. A column has a `title` and a `query`, and may have `unit`, `names` and `limits`. */
export function nodeTable({ columns, ...rest }) {
  const first = columns[0].title;
  const titles = Object.fromEntries(columns.map(({ title }, index) => [`Value #${refId(index)}`, title]));
  const overrides = columns.map(({ title, unit, names, limits }) =>
    override('byName', title, {
      'custom.cellOptions': names
        ? { type: 'color-background', mode: 'basic' }
        : limits && { type: 'color-text' },
      mappings: names && [mapping(names)],
      unit,
      thresholds: limits && thresholds(['text', limits]),
    }),
  );
  return {
    ...panel('table', rest, 20, 6),
    targets: columns.map(({ query }, index) => target(query, index, { format: 'table', ...INSTANT })),
    transformations: [
      { id: 'filterFieldsByName', options: { include: { pattern: '/^(node|Value.*)$/' } } },
      { id: 'joinByField', options: { byField: 'node', mode: 'outer' } },
      // If only one query has a result, its column is named "Value".
      { id: 'organize', options: { renameByName: { node: 'Node', Value: first, ...titles } } },
    ],
    fieldConfig: {
      defaults: {
        decimals: 0,
        color: { mode: 'thresholds' },
        thresholds: thresholds(['text']),
        custom: { align: 'left' },
      },
      overrides: overrides.filter(({ properties }) => properties.length > 0),
    },
    options: { showHeader: true, cellHeight: 'sm', sortBy: [{ displayName: first, desc: true }] },
  };
}

/** Gives each panel the highest free place, and among those the leftmost. */
export function arranged(panels) {
  const bottoms = Array(COLUMNS).fill(0);
  return panels.map((one) => {
    const { h, w } = one.gridPos;
    const tops = bottoms.slice(w - 1).map((_, x) => Math.max(...bottoms.slice(x, x + w)));
    const y = Math.min(...tops);
    const x = tops.indexOf(y);
    bottoms.fill(y + h, x, x + w);
    return { ...one, gridPos: { h, w, x, y } };
  });
}
