/** Puts values from the metadata of a job into the arguments of its command. */
import { type Context, createContext, Script } from 'node:vm';

export interface Pattern {
  readonly source: string;
  /** Matches whole values only. */
  readonly whole: RegExp;
}

export class ParameterError extends Error {
  /** False if another attempt may succeed. */
  readonly isFinal: boolean;

  constructor(name: string, problem: string, isFinal = true) {
    super(`the metadata "${name}" ${problem}`);
    this.isFinal = isFinal;
  }
}

/** Matches `{{name}}`, which is the text `{name}`, and the placeholder `{name}` unless it follows a dollar sign. */
const PLACEHOLDER = /\{(\{[A-Za-z_][\w.-]*\})\}|(?<!\$)\{([A-Za-z_][\w.-]*)\}/g;
const BEGINS_WITH_DASH = /^\^?(\((\?:)?)*-/;
const VALUE_CHARS_MAX = 4_096;
/** Time limit of one match. A pattern that backtracks would otherwise let one job block the launcher. */
const MATCH_MS_MAX = 100;
const MATCH = new Script('pattern.test(value)');
let matchContext: Context | undefined;

/** Throws SyntaxError for an invalid pattern. */
export function patternOf(source: string): Pattern {
  // The source is first compiled alone, so that `a)|(b` cannot leave the anchors.
  return { source, whole: new RegExp(`^(?:${new RegExp(source, 'u').source})$`, 'u') };
}

export function placeholdersIn(word: string): string[] {
  return [...word.matchAll(PLACEHOLDER)].flatMap((match) => match[2] ?? []);
}

/** Returns the command line with the same number of words. Throws ParameterError. */
export function withParameters(
  words: readonly string[],
  patterns: Readonly<Record<string, Pattern>>,
  metadata: Readonly<Record<string, string>>,
): string[] {
  return words.map((word) =>
    word.replace(
      PLACEHOLDER,
      (_, literal: string | undefined, name: string) =>
        literal ?? checked(name, metadata[name], patterns[name]!),
    ),
  );
}

function checked(name: string, value: unknown, { source, whole }: Pattern): string {
  if (typeof value !== 'string')
    throw new ParameterError(name, `is missing: expected a value that matches ${source}`);
  if (value.length > VALUE_CHARS_MAX)
    throw new ParameterError(name, `is longer than ${VALUE_CHARS_MAX} characters`);
  if (value.includes('\0')) throw new ParameterError(name, 'contains a zero byte');
  if (value.startsWith('-') && !BEGINS_WITH_DASH.test(source))
    throw new ParameterError(name, 'must not begin with "-"');
  matchContext = Object.assign(matchContext ?? createContext(), { pattern: whole, value });
  // The limit is wall time, so a stalled host can exceed it once with a harmless value.
  const matches = timedMatch(matchContext) ?? timedMatch(matchContext);
  if (matches === undefined)
    throw new ParameterError(name, `takes too long to compare with ${source}`, false);
  if (!matches) throw new ParameterError(name, `does not match ${source}`);
  return value;
}

function timedMatch(context: Context): boolean | undefined {
  try {
    return MATCH.runInContext(context, { timeout: MATCH_MS_MAX }) === true;
  } catch {
    return undefined;
  }
}
