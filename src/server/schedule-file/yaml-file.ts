import {
  type Document,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  parseDocument,
  visit,
} from 'yaml';
import { yamlExcess } from '../../shared/common/bounds.js';
import { misplacedSpace } from '../config/file-text.js';
import { type Declaration, type Path, pathText, type Report, readDeclaration } from './declaration.js';

const QUOTE_HINT = ": put a value that begins with * or @ in quotes, for example '*/5 * * * *'";
/** Causes of syntax errors, by the text of the line. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/^\s*```/, ': remove the lines with ```'],
  [/^\s*\/[/*]/, ': a comment begins with #'],
  [/: +[*@]/, QUOTE_HINT],
];
/** Bounds the work for aliases, each of which repeats a part of the document. */
const ALIASES_MAX = 10_000;
/** Largest content with all aliases replaced, characters. Each value counts as `VALUE_CHARS` more than its text. */
const EXPANDED_CHARS_MAX = 4 << 20;
const VALUE_CHARS = 8;

/** Finding the line of a field takes linear time, so further mistakes get none. */
export const LOCATED_MAX = 100;

/** Converts the content of a file. The result is meaningless if a mistake was reported. */
type Reader<T> = (content: unknown, report: Report) => T;

/** A declaration in YAML or JSON. */
export class YamlFile<T> {
  /** The mistakes, each as `FILE:LINE: FIELD: TEXT`. */
  readonly problems: string[] = [];
  /** Null if the file has mistakes. */
  readonly declaration: T | null;
  readonly #name: string;
  readonly #lines = new LineCounter();
  readonly #document: Document;

  constructor(name: string, text: string, read: Reader<T>) {
    this.#name = name;
    // The parser's own search for duplicate keys takes quadratic time.
    const options = { merge: true, prettyErrors: false, resolveKnownTags: false, uniqueKeys: false };
    const excess = yamlExcess(new Lexer().lex(text));
    this.#document = parseDocument(excess === null ? text : '', {
      ...options,
      lineCounter: this.#lines,
      logLevel: 'error',
    });
    const declaration = excess === null ? this.#read(text, read) : this.#fail(0, `the file ${excess}`);
    this.declaration = this.problems.length === 0 ? declaration : null;
    const space = this.declaration === null && !/^\s*[{[]/.test(text) ? misplacedSpace(text) : null;
    if (space !== null) this.problems.unshift(`${name}:${space.replace(/^line (\d+),/, '$1:')}`);
  }

  /** Returns a message with the line of a field. A missing field has the line of its parent. */
  describe(path: Path, problem: string): string {
    let node: unknown = this.#document.contents;
    let place = node;
    for (const part of path) {
      const pair = isMap(node) ? node.items.find(({ key }) => String(key) === part) : undefined;
      node = isSeq(node) ? node.items[Number(part)] : pair?.value;
      place = pair?.key ?? node ?? place;
    }
    return this.#line(offsetOf(place), path.length === 0 ? problem : `${pathText(path)}: ${problem}`);
  }

  #line(offset: number, text: string): string {
    return `${this.#name}:${this.#lines.linePos(offset).line}: ${text}`;
  }

  #fail(offset: number, text: string): null {
    this.problems.push(this.#line(offset, text));
    return null;
  }

  #read(text: string, read: Reader<T>): T | null {
    const document = this.#document;
    // Further syntax errors are usually consequences of the first one.
    const [error] = [...document.errors, ...document.warnings];
    if (error !== undefined) {
      const line = text.split('\n')[this.#lines.linePos(error.pos[0]).line - 1] ?? '';
      const message = error.code === 'MULTIPLE_DOCS' ? 'expected one document' : error.message;
      return this.#fail(error.pos[0], `invalid syntax: ${message}${hintFor(line)}`);
    }
    this.#checkNodes();
    if (this.problems.length > 0) return null;
    if (expandedChars(document.contents, new Map()) > EXPANDED_CHARS_MAX)
      return this.#fail(0, `with its aliases, the file is larger than ${EXPANDED_CHARS_MAX >> 20} MiB`);
    let content: unknown;
    try {
      content = document.toJS({ maxAliasCount: ALIASES_MAX });
    } catch (thrown) {
      return this.#fail(0, `invalid syntax: ${(thrown as Error).message}`);
    }
    if (content === null) return this.#fail(0, 'the file is empty');
    if (typeof content === 'string') return this.#fail(0, `expected keys with values${hintFor(content)}`);
    return read(content, (path, problem) =>
      this.problems.push(this.problems.length < LOCATED_MAX ? this.describe(path, problem) : problem),
    );
  }

  /** Outside payloads, each value stays as it was typed: the key 007 does not become 7. */
  #checkNodes(): void {
    const anchors = new Set<string | undefined>();
    visit(this.#document, {
      Alias: (_, alias) => {
        if (!anchors.has(alias.source)) this.#fail(offsetOf(alias), `unknown alias${QUOTE_HINT}`);
      },
      Seq: (_, seq) => void anchors.add(seq.anchor),
      Map: (_, map) => {
        anchors.add(map.anchor);
        const keys = new Set<string>();
        for (const { key } of map.items) {
          if (keys.has(String(key))) this.#fail(offsetOf(key), `${key}: is defined twice`);
          keys.add(String(key));
        }
      },
      Scalar: (role, scalar, parents) => {
        const { value, source = '' } = scalar;
        anchors.add(scalar.anchor);
        if (typeof value !== 'number' && typeof value !== 'boolean') return;
        // Only the items of a list have payloads. Above them, "payload" and "meta" can be names.
        const list = parents.findIndex(isSeq);
        const keys = (list < 0 ? [] : parents.slice(list)).filter(isPair).map(({ key }) => String(key));
        const isPayload =
          role !== 'key' && keys.find((key) => key === 'payload' || key === 'meta') === 'payload';
        if (!isPayload) scalar.value = source;
        else if (/^(\+|-?0[\dxo])/.test(source))
          this.#fail(
            offsetOf(scalar),
            `payload: ${source} would become the number ${value}: put it in quotes`,
          );
      },
    });
  }
}

export class ScheduleFile extends YamlFile<Declaration> {
  constructor(name: string, text: string) {
    super(name, text, readDeclaration);
  }
}

function hintFor(line: string): string {
  return HINTS.find(([pattern]) => pattern.test(line))?.[1] ?? '';
}

/** Needs no memory for the repetitions, unlike the conversion. `anchors`: the sizes of the earlier anchors. */
function expandedChars(node: unknown, anchors: Map<string | undefined, number>): number {
  if (isAlias(node)) return anchors.get(node.source)!;
  if (isPair(node)) return expandedChars(node.key, anchors) + expandedChars(node.value, anchors);
  if (!isScalar(node) && !isCollection(node)) return 0;
  // An alias within its own anchor repeats it endlessly.
  anchors.set(node.anchor, Number.POSITIVE_INFINITY);
  let chars = VALUE_CHARS + (isScalar(node) ? String(node.value).length : 0);
  if (isCollection(node)) for (const item of node.items) chars += expandedChars(item, anchors);
  anchors.set(node.anchor, chars);
  return chars;
}

function offsetOf(node: unknown): number {
  return isNode(node) ? (node.range?.[0] ?? 0) : 0;
}
