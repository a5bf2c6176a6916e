/** A real shell reads each word of a printed command unchanged, and executes nothing else. */
import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { commandLine, shellWord } from '../../../../src/shared/base/text/command-line.js';

const PARTS = [...'-\'"`$\\!*~#%;&|<>(){},= a1ü😀\t\u001b\u0085\u202e\u2028', '\na', '$HOME', '$(echo)'];
const WORDS = fc.sample(fc.string({ unit: fc.constantFrom(...PARTS), minLength: 1 }), {
  seed: 1,
  numRuns: 200,
});

test.each(['sh', 'bash'])('%s reads any argument and any value of a flag', (shell) => {
  const lines = WORDS.map((word) => commandLine({ name: 'submit', args: [word] }, { namespace: word }));
  expect(lines.join('')).not.toMatch(/[\p{C}\p{Zl}]/u);
  const input = `gearmesh() { printf '%s\\0' "$@"; }\n${lines.join('\n')}`;
  const words = execFileSync(shell, { input, cwd: tmpdir(), encoding: 'utf8' }).split('\0').slice(0, -1);
  expect(words).toEqual(
    WORDS.flatMap((word) =>
      word.startsWith('-')
        ? ['submit', `--namespace=${word}`, '--', word]
        : ['submit', word, '--namespace', word],
    ),
  );
});

test('a class of PHP stays readable', () => {
  expect(shellWord('App\\Jobs\\Bill')).toBe("'App\\Jobs\\Bill'");
});
