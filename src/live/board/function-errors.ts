import { cut } from '../../base/text/phrases.js';
import type { FailedAttempt } from '../../state/inspect/failures.js';
import type { FunctionDetail, FunctionName } from '../view-types.js';

const FUNCTIONS_MAX = 500;
const ATTEMPTS_MAX = 100;
const CODES_MAX = 10;
const MESSAGE_LENGTH = 200;

interface Attempts {
  readonly list: { readonly code: string; readonly wall: number }[];
  /** Latest message of the codes that occurred last. */
  readonly messages: Map<string, string>;
}

/** Sets an entry as the newest one, and deletes the oldest if the map is too large. */
function setNewest<Value>(map: Map<string, Value>, key: string, value: Value, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > sizeMax) map.delete(map.keys().next().value!);
}

/** The latest failed attempts of the functions that failed last. */
export class FunctionErrors {
  readonly #byFunction = new Map<string, Attempts>();

  add({ scope, code, message, wall }: FailedAttempt): void {
    const key = `${scope.namespace}\0${scope.fn}`;
    const attempts: Attempts = this.#byFunction.get(key) ?? { list: [], messages: new Map() };
    setNewest(this.#byFunction, key, attempts, FUNCTIONS_MAX);
    setNewest(attempts.messages, code, cut(message, MESSAGE_LENGTH), CODES_MAX);
    if (attempts.list.push({ code, wall }) > ATTEMPTS_MAX) attempts.list.shift();
  }

  /** The errors since a time by code, the most frequent first. */
  of(name: FunctionName, sinceWall: number): FunctionDetail['errors'] {
    const attempts = this.#byFunction.get(`${name.namespace}\0${name.function}`);
    if (attempts === undefined) return [];
    const byCode = new Map<string, FunctionDetail['errors'][number]>();
    for (const { code, wall } of attempts.list) {
      if (wall < sinceWall) continue;
      const count = (byCode.get(code)?.count ?? 0) + 1;
      byCode.set(code, { code, message: attempts.messages.get(code) ?? '', count, lastAt: wall });
    }
    return [...byCode.values()].sort((a, b) => b.count - a.count).slice(0, CODES_MAX);
  }
}
