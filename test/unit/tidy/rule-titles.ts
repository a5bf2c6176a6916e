import { type Finding, lineAt, type Source } from './source.js';

const LIST = 'test/unit/tidy/rule-list.ts';

/** The title of a test that shows a rule: `rule: <name> - <behaviour>`. */
const TITLE = /(['"`])rule: (?:([a-z]+(?: [a-z]+)*) - \S)?/g;

interface Title {
  readonly path: string;
  readonly line: number;
  /** Undefined if the title has another form. */
  readonly rule: string | undefined;
}

/** Returns the titles of tests that begin with `rule: `. */
export function titlesOf(sources: readonly Source[]): Title[] {
  return sources
    .filter(({ path }) => /^test\/(?!unit\/tidy\/).*\.ts$/.test(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(TITLE)].map((match) => ({ path, line: lineAt(text, match.index), rule: match[2] })),
    );
}

/** Finds rules without a test, and titles without a rule. */
export function ruleTitles(sources: readonly Source[], rules: readonly string[]): Finding[] {
  const titles = titlesOf(sources);
  const unknown = titles
    .filter(({ rule }) => rule === undefined || !rules.includes(rule))
    .map(({ path, line, rule }) => ({
      path,
      line,
      message:
        rule === undefined
          ? 'the title must have the form "rule: <name> - <behaviour>"'
          : `the rule "${rule}" is missing in ${LIST}`,
    }));
  const untested = rules
    .filter((name) => !titles.some(({ rule }) => rule === name))
    .map((name) => ({ path: LIST, line: 1, message: `no test shows the rule "${name}"` }));
  return [...unknown, ...untested];
}
