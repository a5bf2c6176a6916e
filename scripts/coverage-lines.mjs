// Maps the parts of compiled files that have run to the lines of their sources. A line counts if a statement begins on it, and is
// reached if all those statements have run.
import { parseSync, Visitor } from 'oxc-parser';

const STATEMENTS = [
  'Expression',
  'Return',
  'Throw',
  'If',
  'Switch',
  'Break',
  'Continue',
  'While',
  'For',
  'ForOf',
];
const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

const lineStarts = (text) => [0, ...[...text.matchAll(/\n/g)].map(({ index }) => index + 1)];

/** Decodes the numbers of a segment of a source map. Each digit has five bits and a flag for a further digit. The lowest bit is the sign. */
function numbersOf(segment) {
  const numbers = [];
  let [value, shift] = [0, 0];
  for (const letter of segment) {
    const digit = BASE64.indexOf(letter);
    value += (digit & 31) << shift;
    shift += 5;
    if (digit & 32) continue;
    numbers.push(value & 1 ? -(value >> 1) : value >> 1);
    [value, shift] = [0, 0];
  }
  return numbers;
}

/** Yields each place of a compiled text that its map knows: the `offset` there, and the `source` with its `line` and `column` from 0. */
export function* placesOf(text, { sources, mappings }) {
  const starts = lineStarts(text);
  let [source, line, column] = [0, 0, 0];
  for (const [index, segments] of mappings.split(';').entries()) {
    let offset = starts[index];
    for (const steps of segments.split(',').filter(Boolean).map(numbersOf)) {
      offset += steps[0];
      if (steps.length < 4) continue;
      [source, line, column] = [source + steps[1], line + steps[2], column + steps[3]];
      // esbuild includes the space before a token, which for V8 belongs to the previous block.
      let token = offset;
      while (text[token] === ' ') token++;
      yield { offset: token, source: sources[source], line, column };
    }
  }
}

/** Returns the statements of a source by their first line. The expression of an arrow function is one too. */
export function statementsOf(path, text) {
  const nodes = [];
  const add = (node) => nodes.push(node);
  const assignments = ({ declarations }) => declarations.filter(({ init }) => init !== null).forEach(add);
  new Visitor({
    ...Object.fromEntries(STATEMENTS.map((kind) => [`${kind}Statement`, add])),
    VariableDeclaration: assignments,
    ArrowFunctionExpression: ({ expression, body }) => expression && add(body),
  }).visit(parseSync(path, text, { preserveParens: false }).program);
  const starts = lineStarts(text);
  const placeOf = (offset) => {
    const line = starts.findLastIndex((start) => start <= offset);
    return { line, column: offset - starts[line] };
  };
  const byLine = new Map();
  for (const node of nodes.sort((a, b) => a.start - b.start)) {
    const [start, end] = [placeOf(node.start), placeOf(node.end)];
    byLine.set(start.line, [...(byLine.get(start.line) ?? []), { start, end }]);
  }
  return byLine;
}

/**
 * True if a statement has run in a compiled file. `places` has those of its source by line, each with `hasRun`. The first place within
 * the statement decides, because a map lacks some keywords.
 */
export function hasRun(places, { start, end }) {
  for (let line = start.line; line <= end.line; line++) {
    const within = (places[line] ?? []).filter(
      ({ column }) =>
        (line > start.line || column >= start.column) && (line < end.line || column < end.column),
    );
    const first = Math.min(...within.map(({ column }) => column));
    if (within.length > 0) return within.every((place) => place.column !== first || place.hasRun);
  }
  return false;
}
