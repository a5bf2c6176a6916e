import { expect, test } from 'vitest';
import { stepGraph } from '../../../../src/tools/cli/output/step-graph.js';

test.each<[string, number[][], string[]]>([
  ['independent steps', [[], []], ['●', '●']],
  ['a chain', [[], [0], [1]], ['●', '│', '●', '│', '●']],
  ['a diamond', [[], [0], [0], [1, 2]], ['●', '│', '├─●', '│ │', '● │', '│ │', '●─┘']],
  ['a line that is only crossed', [[], [], [0], [0, 1]], ['●', '│', '│ ●', '│ │', '├─│─●', '│ │', '●─┘']],
  ['three predecessors', [[], [], [], [2, 0, 1]], ['●', '│', '│ ●', '│ │', '│ │ ●', '│ │ │', '●─┴─┘']],
  [
    'a column that is used again',
    [[], [], [0], [1], [1]],
    ['●', '│', '│ ●', '│ │', '● │', '  │', '●─┤', '  │', '  ●'],
  ],
])('the picture of %s', (_, predecessors, lines) => {
  expect(stepGraph(predecessors).map(({ drawing }) => drawing)).toEqual(lines);
});
