import type { FailedAttempt } from '../../../cluster/state/inspect/failures.js';
import type { Inspector } from '../../../cluster/state/inspect/types.js';
import { errorSignature } from '../../../cluster/state/jobs/error-signature.js';
import { cut } from '../../../shared/base/text/phrases.js';
import type { FunctionDetail, FunctionName } from '../view-types.js';

const FUNCTIONS_MAX = 500;
const ATTEMPTS_MAX = 100;
const SIGNATURES_MAX = 10;
const MESSAGE_LENGTH = 200;

interface Attempts {
  readonly list: {
    readonly seq: number;
    readonly code: string;
    readonly signature: string;
    readonly wall: number;
  }[];
  /** For the signatures that occurred last: the message of all their errors, or that of the signature if the messages differ. */
  readonly messages: Map<string, string>;
}

/** Sets an entry as the newest one, and deletes the oldest if the map is too large. */
function setNewest<Value>(map: Map<string, Value>, key: string, value: Value, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > sizeMax) map.delete(map.keys().next().value!);
}

function messageOf(code: string, signature: string): string {
  return signature.slice(code.length + 2);
}

/** The latest failed attempts of the functions that failed last. */
export class FunctionErrors {
  readonly #byFunction = new Map<string, Attempts>();

  add({ seq, scope, code, message, wall }: FailedAttempt): void {
    const key = `${scope.namespace}\0${scope.fn}`;
    const attempts: Attempts = this.#byFunction.get(key) ?? { list: [], messages: new Map() };
    setNewest(this.#byFunction, key, attempts, FUNCTIONS_MAX);
    const signature = cut(errorSignature({ code, message }), code.length + 2 + MESSAGE_LENGTH);
    const own = cut(message, MESSAGE_LENGTH);
    const isSame = attempts.messages.has(signature)
      ? attempts.messages.get(signature) === own
      : !attempts.list.some((one) => one.signature === signature);
    setNewest(attempts.messages, signature, isSame ? own : messageOf(code, signature), SIGNATURES_MAX);
    if (attempts.list.push({ seq, code, signature, wall }) > ATTEMPTS_MAX) attempts.list.shift();
  }

  /** The errors since a time by signature, the most frequent first. Those of a deleted job are gone with it. */
  of(name: FunctionName, sinceWall: number, jobs: Pick<Inspector, 'hasJob'>): FunctionDetail['errors'] {
    const attempts = this.#byFunction.get(`${name.namespace}\0${name.function}`);
    if (attempts === undefined) return [];
    const bySignature = new Map<string, FunctionDetail['errors'][number]>();
    for (const { seq, code, signature, wall } of attempts.list) {
      if (wall < sinceWall || !jobs.hasJob(seq)) continue;
      const count = (bySignature.get(signature)?.count ?? 0) + 1;
      bySignature.set(signature, {
        code,
        message: attempts.messages.get(signature) ?? messageOf(code, signature),
        count,
        lastAt: wall,
      });
    }
    return [...bySignature.values()].sort((a, b) => b.count - a.count).slice(0, SIGNATURES_MAX);
  }
}
