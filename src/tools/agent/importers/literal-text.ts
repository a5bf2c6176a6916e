/** Escapes text for the agent's file. */

/** Protects text from being read as a placeholder of a function. */
export function asFunctionText(text: string): string {
  return text.replace(/(?<!\$)\{[A-Za-z_][\w.-]*\}/g, '{$&}');
}

/** Protects text from being read as the number of a copy. */
export function asProgramText(text: string): string {
  return text.replace(/(?<!\$)\{copy(:[1-9])?\}/g, '{$&}');
}

export function mapValues(
  values: Readonly<Record<string, string>>,
  convert: (text: string) => string,
): Record<string, string> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, convert(value)]));
}
