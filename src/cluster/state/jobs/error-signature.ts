import type { JobError } from '../types.js';

/*
 * The command `changeJobs` compares signatures in their *broad* form, in which statuses are masked too. A change of that form needs a
 * feature level. Only nodes use `STATUS`, when they select jobs.
 */

type Failure = Pick<JobError, 'code' | 'message'>;

/** A long message keeps this many words from its start, and as many from its end. Tracebacks end with their cause. */
const WORDS_KEPT = 20;
/** The classes of characters are spelled out, because Unicode properties differ between versions of Node.js. */
const SPACES = /[^!-~\u00a1-\u1fff\u2010-\u2027\u2030-\u205e\u2070-\uffff]+/;
/** A URL, or text up to the next space, quote, bracket or separator. Neither ends with the punctuation of a sentence. */
const TERM =
  /[a-z][a-z+]{0,15}:\/\/[^ "'`<>)]*[^ "'`<>).,;:!?]|[^ "'`<>()[\]{},;=.:!?]+(?:[.:]+[^ "'`<>()[\]{},;=.:!?]+)*/gi;
/** Terms with a digit, URLs, mail addresses, hexadecimal ids, and host names. `response.json` and `user.id` are no host names. */
const VARYING =
  /\d|:\/\/|.@.|^[a-f]{8,}$|\.(?:com|net|org|edu|gov|cloud|local|internal|svc|example|invalid|(?!id|js|ts|py|rb|go|sh)[a-z]{2})$/i;

/** A status with the words that identify it. It consists of whole terms. */
const STATUS = [
  // "status code 404", "statusCode=404", "HTTP/1.1 404", "HTTP Error 404", "Error code: 404"
  /(?:[a-z_.]{0,20}status(?:[ _-]?code)?|http(?:\/\d(?:\.\d)?)?(?: ?error| code)?|(?:error|response)[ _]?code)(?: of)?["']?[ :=("']{1,4}\d+/,
  // After these words, other numbers are usually counts or ids.
  /(?:returned|responded|response|answered|replied|received|got|failed|error|code)(?: with)?(?: an?)?[ :=(]{1,3}[45]\d\d(?! (?!from|for|with|on|at|in|error|response|-)[a-z])/,
  // "POST /orders -> 403"
  /(?<= (?:[-=]>|→) )[45]\d\d(?! (?!from|for|with|on|at|in|after|error|response|-)[a-z])/,
  // "502 Bad Gateway", "504 Server Error: …"
  /[45]\d\d(?=[ :()-]{1,3}(?:bad (?:gateway|request)|gateway time-?out|service (?:temporarily )?unavailable|(?:internal server|server|client) error|too many requests|request time-?out|unprocessable (?:entity|content)|method not allowed|payment required)(?![.:]*[^ "'`<>()[\]{},;=.:!?]))/,
  // After a word, the number before these phrases is usually an id: "order 404 not found".
  /(?<![a-z] )[45]\d\d(?=[ :()-]{1,3}(?:not found|forbidden|unauthorized|conflict|gone)(?![.:]*[^ "'`<>()[\]{},;=.:!?]))/,
  // "429 {…}", "429 status code"
  /^[45]\d\d(?= (?:\{|status))/,
].map(({ source }) => source);
const STATUS_OR_TERM = new RegExp(
  `((?:${STATUS.join('|')})(?![.:]*[^ "'\`<>()[\\]{},;=.:!?]))|${TERM.source}`,
  'gi',
);

/** The first digits of a status, with a wildcard for the others. */
const PARTIAL_STATUS = /\b([1-5]\d?)(?:\*{1,2}|x{1,2})(?![\w*])/gi;

/** In a filter, this prefix selects only the errors with exactly the signature after it. */
const EXACT = '=';

/** Replaces numbers, ids and addresses by `*`, except for statuses if `terms` is `STATUS_OR_TERM`. A second call changes nothing. */
function masked(message: string, terms: RegExp): string {
  const words = message.split(SPACES).filter((word) => word !== '');
  if (words.length > 2 * WORDS_KEPT) words.splice(WORDS_KEPT, words.length - 2 * WORDS_KEPT, '…');
  return words
    .join(' ')
    .replace(terms, (term, status) => (term !== status && VARYING.test(term) ? '*' : term));
}

/** The text that errors with the same cause have in common, for example `Error: connect ECONNREFUSED *` or `Error: status 404`. */
export function errorSignature({ code, message }: Failure): string {
  return `${code}: ${masked(message, STATUS_OR_TERM)}`.trimEnd();
}

type ErrorTest = (error: Failure | null) => boolean;

/** Splits a filter after the code. Returns the code with its separator, and the message. A code may contain colons. */
function partsOf(filter: string): [code: string, message: string] {
  const start = (filter.includes(': ') ? filter.indexOf(': ') + 1 : filter.indexOf(':')) + 1;
  return [filter.slice(0, start), filter.slice(start)];
}

/** True if the message has no status, and a `*` where one can stand. As a filter, it selects any status there. */
function hasAnyStatus(message: string): boolean {
  const hasStatus = (text: string): boolean => masked(text, STATUS_OR_TERM) !== masked(text, TERM);
  // A term such as "status:404" is masked as a whole.
  if (message.trim() === '*') return true;
  return message.includes('*') && !hasStatus(message) && hasStatus(message.replaceAll('*', '503'));
}

/** True if a filter is neither a pattern nor an example, and has no `EXACT`. */
function isSignature(filter: string): boolean {
  if (filter.startsWith(EXACT)) return false;
  if (!filter.includes(': ')) return filter.endsWith(':');
  const [code, message] = partsOf(filter);
  return !hasAnyStatus(message) && (code + masked(message, STATUS_OR_TERM)).trimEnd() === filter;
}

/** Returns the filter for exactly the errors with a signature. The API returns only this form, which is usually the signature itself. */
export function exactSignature(signature: string): string {
  if (isSignature(signature)) return signature;
  return /^[= ]/.test(signature) ? `${EXACT} ${signature}` : EXACT + signature;
}

/** Returns the signature in a filter. A caller may have put a further `EXACT` before a result of `exactSignature`. */
export function plainSignature(filter: string): string {
  return filter.replace(/^=+ ?/, '');
}

/**
 * Returns a test for errors with this code and this signature; '' stands for any. The filter is a result of `exactSignature`, the
 * unmasked text of an error, or a pattern with `4xx`, `50*` or `*` in place of a status.
 */
export function errorTest(code: string, filter: string): ErrorTest {
  if (filter.startsWith(EXACT) || isSignature(filter)) return exactTest(code, plainSignature(filter));
  const found = partialStatusIn(filter);
  if (found === null) return testWith(code, filter, hasAnyStatus(partsOf(filter)[1]) ? TERM : STATUS_OR_TERM);
  const { partial, prefix, first, lowest } = found;
  const [isLowest, isLiteral] = [lowest, filter].map((text) => testWith(code, text, STATUS_OR_TERM));
  const lowered = (message: string): string =>
    message.replace(/\b\d{3}\b/g, (status) => (status.startsWith(prefix) ? first : status));
  return (error) =>
    error !== null &&
    (isLowest!({ code: error.code, message: lowered(error.message) }) ||
      (error.message.includes(partial) && isLiteral!(error)));
}

/**
 * Finds the first pattern that stands in the place of a status, unlike `3x` in "retried 3x". `first` is the lowest status of the
 * pattern, and `lowest` is the signature with that status.
 */
function partialStatusIn(
  signature: string,
): Record<'partial' | 'prefix' | 'first' | 'lowest', string> | null {
  const [code, text] = partsOf(signature);
  const message = text.split(SPACES).join(' ');
  const firstOf = (prefix: string): string => prefix.padEnd(3, '0');
  const completed = message.replace(PARTIAL_STATUS, (_, prefix: string) => firstOf(prefix));
  const statusEnds = new Set<number>();
  for (const { 1: status, index } of completed.matchAll(STATUS_OR_TERM))
    if (status !== undefined) statusEnds.add(index + status.length);
  // How much longer `completed` is than `message`, up to the end of the pattern.
  let growth = 0;
  for (const { 0: partial, 1: prefix = '', index } of message.matchAll(PARTIAL_STATUS)) {
    const [first, end] = [firstOf(prefix), index + partial.length];
    growth += first.length - partial.length;
    if (!statusEnds.has(end + growth)) continue;
    const lowest = code + message.slice(0, index) + first + message.slice(end);
    return { partial, prefix, first, lowest };
  }
  return null;
}

/** As `errorTest`, but ignores the statuses, and accepts only a `plainSignature`. */
export function broadErrorTest(code: string, signature: string): ErrorTest {
  return testWith(code, signature, TERM);
}

function exactTest(code: string, signature: string): ErrorTest {
  // The jobs of one outage often have the same error.
  let last: (Failure & { matches: boolean }) | null = null;
  return (error) => {
    if (error === null || (code !== '' && error.code !== code)) return false;
    if (!signature.startsWith(error.code)) return false;
    if (last?.message !== error.message || last.code !== error.code)
      last = { code: error.code, message: error.message, matches: errorSignature(error) === signature };
    return last.matches;
  };
}

function testWith(code: string, signature: string, terms: RegExp): ErrorTest {
  if (code === '' && signature === '') return () => true;
  // A code may contain a colon, so only the code of an error shows where the message of the signature begins.
  let wanted: { code: string; message: string } | null = null;
  // The jobs of one outage often have the same message.
  let last: { message: string; matches: boolean } | null = null;
  return (error) => {
    if (error === null || (code !== '' && error.code !== code)) return false;
    if (signature === '') return true;
    if (!signature.startsWith(`${error.code}:`)) return false;
    if (wanted?.code !== error.code) {
      wanted = { code: error.code, message: masked(signature.slice(error.code.length + 1), terms) };
      last = null;
    }
    if (last?.message !== error.message)
      last = { message: error.message, matches: masked(error.message, terms) === wanted.message };
    return last.matches;
  };
}
