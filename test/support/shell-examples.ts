import { PassThrough } from 'node:stream';
import type { CliCommand } from '../../src/tools/cli/command.js';
import { program } from '../../src/tools/cli/program.js';

/** Returns the example lines of all commands as shown by `--help`, including command groups and the program itself. */
export async function commandExamples(): Promise<string[]> {
  const stream = new PassThrough();
  const root = await program({
    stdin: stream,
    stdout: stream,
    stderr: stream,
    environment: {},
    entry: '',
    signal: new AbortController().signal,
    exitCode: 0,
  });
  const of = (one: CliCommand): string[] => [
    ...one.examples.map(({ line }) => line),
    ...(one.commands as readonly CliCommand[]).flatMap(of),
  ];
  return [...new Set(of(root))];
}

/** Returns a Markdown page without its code blocks, in which a generic call of Go looks like a link. */
export function withoutCode(markdown: string): string {
  return markdown.replace(/^```[\s\S]*?^```/gm, '');
}

/** Returns the contents of all code blocks of a language in a Markdown page. */
export function codeBlocks(markdown: string, language: string): string[] {
  const blocks: string[] = [];
  let block: string[] | null = null;
  for (const line of markdown.split('\n')) {
    if (block === null) {
      if (line === `\`\`\`${language}`) block = [];
    } else if (line === '```') {
      blocks.push(block.join('\n'));
      block = null;
    } else {
      block.push(line);
    }
  }
  if (block !== null) throw new Error(`a code block of ${language} is not closed`);
  return blocks;
}

/**
 * Returns the commands of a page's shell blocks, without comment lines and duplicates. A line that ends with a backslash forms
 * one command with the next line.
 */
export function shellCommands(markdown: string): string[] {
  const commands: string[] = [];
  for (const block of codeBlocks(markdown, 'sh')) {
    let continues = false;
    for (const line of block.split('\n')) {
      if (continues) commands.push(`${commands.pop()}\n${line}`);
      else if (line !== '' && !line.startsWith('#')) commands.push(line);
      continues = line.endsWith('\\');
    }
  }
  return [...new Set(commands)];
}

/** Returns the section of a Markdown page that has this second-level heading. */
export function section(markdown: string, heading: string): string {
  const found = markdown.split(/^(?=## )/m).find((part) => part.startsWith(`## ${heading}\n`));
  if (found === undefined) throw new Error(`the page has no section "${heading}"`);
  return found;
}

/** Returns the pattern of the output that a page shows, where "…" stands for any text and "⋮" for any lines. */
export function outputPattern(lines: readonly string[]): RegExp {
  const literal = lines
    .join('\n')
    .trim()
    .replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  return new RegExp(`^${literal.replace(/ +/g, ' +').replaceAll('…', '.+').replaceAll('⋮', '[^]+')}$`);
}
