/** Recognizes the scripts in the command lines of common interpreters. */

const SHELL = /(^|\/)(a|ba|da|k|z)?sh$/;
/** Options of a shell whose value is the next word. */
const TAKES_VALUE = /^([-+][A-Za-z]*[oO]|--rcfile|--init-file)$/;
const INTERPRETER = /\/((a|ba|da|k|z)?sh|php|python|ruby|perl)[\d.]*$/;
const NODE = /\/node(js)?$/;
/** Node.js completes a path that lacks such an ending. */
const NODE_SCRIPT = /\.[cm]?[jt]s$/;

/** Returns the script file of a command such as `[/usr/bin/php, /srv/job.php]`: a fixed, absolute path. Otherwise returns ''. */
export function scriptFileOf([program = '', first = '']: readonly string[]): string {
  const isScript = INTERPRETER.test(program) || (NODE.test(program) && NODE_SCRIPT.test(first));
  return isScript && /^\/[^{]*$/.test(first) ? first : '';
}

/** Returns the positions of the words that a shell runs as code: the first word after options that include `-c`. */
export function shellCodePositions(words: readonly string[]): number[] {
  const positions: number[] = [];
  for (let at = 0; at < words.length; at++) {
    if (!SHELL.test(words[at]!)) continue;
    let hasCode = false;
    while (/^[-+]/.test(words[at + 1] ?? '')) {
      const option = words[++at]!;
      hasCode ||= /^-[A-Za-z]*c/.test(option);
      if (TAKES_VALUE.test(option)) at++;
    }
    if (!hasCode) continue;
    positions.push(at + 1);
    // The word after the code is `$0`, which is often "sh" but starts no shell.
    at += 2;
  }
  return positions;
}
