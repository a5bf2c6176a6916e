import type { JobError } from '../types.js';

/* The command `changeJobs` compares signatures. After its release, a change of the masks therefore needs a feature level. */

type Failure = Pick<JobError, 'code' | 'message'>;

/** A long message keeps this many words from its start, and as many from its end. Tracebacks end with their cause. */
const WORDS_KEPT = 20;
/** The classes of characters are spelled out, because Unicode properties differ between versions of Node.js. */
const SPACES = /[^!-~\u00a1-\u1fff\u2010-\u2027\u2030-\u205e\u2070-\uffff]+/;
/** A URL, or text up to the next quote, bracket or separator. Neither ends with the punctuation of a sentence. */
const TERM =
  /[a-z][a-z+]{0,15}:\/\/[^"'`<>)]*[^"'`<>).,;:!?]|[^"'`<>()[\]{},;=.:!?]+(?:[.:]+[^"'`<>()[\]{},;=.:!?]+)*/gi;
/** Terms with a digit, URLs, mail addresses, hexadecimal ids, and host names. `response.json` and `user.id` are no host names. */
const VARYING =
  /\d|:\/\/|.@.|^[a-f]{8,}$|\.(?:com|net|org|edu|gov|cloud|local|internal|svc|example|invalid|(?!id|js|ts|py|rb|go|sh)[a-z]{2})$/i;

/** Replaces numbers, ids and addresses by `*`. A second call changes nothing. */
function masked(message: string): string {
  const words = message.split(SPACES).filter((word) => word !== '');
  if (words.length > 2 * WORDS_KEPT) words.splice(WORDS_KEPT, words.length - 2 * WORDS_KEPT, '…');
  return words.map((word) => word.replace(TERM, (term) => (VARYING.test(term) ? '*' : term))).join(' ');
}

/** The text that errors with the same cause have in common, for example `Error: connect ECONNREFUSED *`. */
export function errorSignature({ code, message }: Failure): string {
  return `${code}: ${masked(message)}`.trimEnd();
}

/** Returns a test for errors with this code and this signature; '' stands for any. The signature need not be masked yet. */
export function errorTest(code: string, signature: string): (error: Failure | null) => boolean {
  if (code === '' && signature === '') return () => true;
  // A code may contain a colon, so only the code of an error shows where the message of the signature begins.
  let wanted = { code: '', message: masked(signature.slice(1)) };
  // The jobs of one outage often have the same message.
  let last = { message: '', masked: '' };
  return (error) => {
    if (error === null || (code !== '' && error.code !== code)) return false;
    if (signature === '') return true;
    if (!signature.startsWith(`${error.code}:`)) return false;
    if (wanted.code !== error.code)
      wanted = { code: error.code, message: masked(signature.slice(error.code.length + 1)) };
    if (last.message !== error.message) last = { message: error.message, masked: masked(error.message) };
    return last.masked === wanted.message;
  };
}
