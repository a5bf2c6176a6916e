/** Recognizes command lines that were written for a shell. */
import { shellCodePositions } from './interpreters.js';

const REDIRECTION = /^(\d?>>?|&>>?|<)(&[\d-]|[/$~].*|[\w-]+\.(log|txt|out|err))?$/;
const OPERATOR = /^(\|\|?|&&?|;)$/;
const EXPANSION = /^(~\/|(--?[\w-]+=)?\$(\(|\{?[A-Z_]+\}?(\/|$)))/;
/** A redirection that follows other text in one word, as in `[/usr/bin/php, artisan list 2>&1]`. */
const INNER_REDIRECTION = /\s(2>&1|\d?>>? ?\/\S+)(\s|$)/;
/** Options whose value is code for another program, such as `su -c` and `perl -e`. */
const CODE_OPTION = /^(-[a-z]*c|-[er]|--command|--eval)$/;
/** Programs that interpret such words themselves, or pass them to a shell. */
const INTERPRETS = /(^|\/)(ssh|find|expr|test|watch|parallel)$/;

/** Returns the position of the first word that only a shell would interpret; -1 if there is none. */
export function shellSyntaxPosition(words: readonly string[]): number {
  const code = shellCodePositions(words);
  const end = words.findIndex((word) => INTERPRETS.test(word));
  return words.findIndex((word, at) => {
    if (at === 0 || code.includes(at)) return false;
    if (end >= 0 && at > end) return words[end]!.endsWith('find') && /^(\d?>>|2>&1)/.test(word);
    if (REDIRECTION.test(word) || OPERATOR.test(word)) return true;
    return !CODE_OPTION.test(words[at - 1]!) && (EXPANSION.test(word) || INNER_REDIRECTION.test(word));
  });
}
