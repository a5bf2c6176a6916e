/** Commands that the user is asked to run, as text for a shell. */

/** A call of the program `gearmesh`. */
export interface Command {
  /** For example `queues pause`. */
  readonly name: string;
  readonly args?: readonly string[];
  readonly flags?: Flags;
  /** A program with its arguments, which follows `--`. */
  readonly program?: readonly string[];
}

/** Flags by name, without hyphens. True: a flag without a value. Flags with empty values are omitted. */
export type Flags = Readonly<Record<string, string | boolean | undefined>>;

/**
 * Characters to escape: control characters, invisible characters, and the backslash, which can end quotes in fish. It cannot before
 * a capital letter, so the classes of PHP stay readable.
 */
const ESCAPED = /[\p{C}\p{Zl}\p{Zp}]|\\(?![A-Z])/u;

/**
 * Returns the text as one word of a POSIX shell, in visible characters. The shell drops line feeds at the end of the text; names
 * contain none.
 */
export function shellWord(text: string): string {
  if (/^[\w+:,./-]+$/.test(text)) return text;
  if (!ESCAPED.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  const octal = (part: string): string =>
    [...new TextEncoder().encode(part)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
  // Not every sh has $'…'. A hyphen at the start would be a flag of printf.
  return `"$(printf '${text.replace(/^-|[^\w ./-]+/g, octal)}')"`;
}

/** Returns the flags as text for a shell, each with a leading space. */
export function flagsText(flags: Flags): string {
  const texts = Object.entries(flags).map(([flag, value]) => {
    if (!value) return '';
    if (value === true) return ` --${flag}`;
    // As a separate word, a value such as -V would be read as a flag.
    return ` --${flag}${value.startsWith('-') ? '=' : ' '}${shellWord(value)}`;
  });
  return texts.join('');
}

/** Returns the line for a shell. `connection`: the flags that select the cluster. */
export function commandLine({ name, args = [], flags, program = [] }: Command, connection: Flags): string {
  // An argument that begins with a hyphen would be read as a flag.
  const [before, after] = args.some((arg) => arg.startsWith('-'))
    ? [[], [...args, ...program]]
    : [args, program];
  const text = (words: readonly string[]): string => words.map((word) => ` ${shellWord(word)}`).join('');
  const rest = after.length > 0 ? ` --${text(after)}` : '';
  return `gearmesh ${name}${text(before)}${flagsText({ ...flags, ...connection })}${rest}`;
}
