import type { Log } from '../../../shared/base/log.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { AdminTokens } from '../types.js';
import { digestOf, isTokenText } from './bearer-token.js';
import { problemLog } from './problem-log.js';
import { readTextFile, settingError } from './text-file.js';

const SETTING = 'admin-token-file';
const TOKEN_LENGTH_MIN = 32;
const TOKEN_LENGTH_MAX = 1_024;
const READ_INTERVAL_MS = 500;
/** Delay of the second read that confirms a revocation. While a program saves the file, it can be empty or missing. */
const CONFIRM_MS = 100;

interface AdminTokenOptions {
  readonly path: string;
  readonly clock: Clock;
  readonly log: Log;
}

interface Content {
  /** Line number of each valid token, by its digest. */
  readonly lines: ReadonlyMap<string, number>;
  /** The first problem of the file, for people. */
  readonly problem: string | null;
}

/**
 * Reads the file of administrator tokens, and follows its changes until `close`. Rejects if the file has any problem. After the
 * start, exactly the valid lines count: a file that is empty, missing or unreadable revokes all tokens until it is restored.
 */
export async function openAdminTokenFile(
  options: AdminTokenOptions,
): Promise<AdminTokens & { close(): void }> {
  const { lines, problem } = await readTokens(options.path);
  if (problem !== null) throw new Error(problem);
  return new AdminTokenFile(options, lines);
}

class AdminTokenFile implements AdminTokens {
  readonly #options: AdminTokenOptions;
  readonly #report: (problem: string | null) => void;
  #lines: Content['lines'];
  #listener: () => void = () => {};
  #timer: Timer;
  #isClosed = false;

  constructor(options: AdminTokenOptions, lines: Content['lines']) {
    this.#options = options;
    this.#lines = lines;
    this.#report = problemLog(options.clock, options.log, 'access.admin_tokens_failed');
    this.#timer = options.clock.setTimer(READ_INTERVAL_MS, () => void this.#reload(false));
  }

  /** The result names the line. With any value derived from the token, a reader of the audit log could test guesses. */
  find(token: string): string | null {
    const line = this.#lines.get(digestOf(token));
    return line === undefined ? null : `line-${line}`;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
  }

  async #reload(isConfirmation: boolean): Promise<void> {
    const { path, clock, log } = this.#options;
    const { lines, problem } = await readTokens(path);
    if (this.#isClosed) return;
    const revoked = [...this.#lines.keys()].filter((digest) => !lines.has(digest)).length;
    if (revoked > 0 && !isConfirmation) {
      this.#timer = clock.setTimer(CONFIRM_MS, () => void this.#reload(true));
      return;
    }
    this.#timer = clock.setTimer(READ_INTERVAL_MS, () => void this.#reload(false));
    this.#report(problem === null ? null : `${problem}; tokens in use: ${lines.size}`);
    const isChanged = revoked > 0 || lines.size !== this.#lines.size;
    this.#lines = lines;
    if (!isChanged) return;
    log.info('access.admin_tokens_loaded', { tokens: lines.size, revoked });
    this.#listener();
  }
}

async function readTokens(path: string): Promise<Content> {
  const lines = new Map<string, number>();
  let text: string;
  try {
    text = await readTextFile(SETTING, path);
  } catch (error) {
    return { lines, problem: (error as Error).message };
  }
  let first: string | null = null;
  for (const [index, line] of text.split('\n').entries()) {
    const token = line.trim();
    if (token === '' || token.startsWith('#')) continue;
    const problem = tokenProblem(token);
    if (problem === null) lines.set(digestOf(token), index + 1);
    else first ??= `line ${index + 1}: ${problem}`;
  }
  if (lines.size === 0) first ??= 'the file contains no token; "gearmesh access secret FILE" creates one';
  return { lines, problem: first === null ? null : settingError(SETTING, path, first).message };
}

function tokenProblem(token: string): string | null {
  if (!isTokenText(token)) return 'expected one token of visible ASCII characters, without spaces';
  if (token.length < TOKEN_LENGTH_MIN) return `expected a token of at least ${TOKEN_LENGTH_MIN} characters`;
  if (token.length > TOKEN_LENGTH_MAX) return `expected a token of at most ${TOKEN_LENGTH_MAX} characters`;
  return null;
}
