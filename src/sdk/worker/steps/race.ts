import { EntryKind } from '../../../../proto/gen/gearmesh/v1/common.js';
import { decodeText } from '../../../shared/model/payload.js';
import { invalid } from './endings.js';
import type { Race } from './racers.js';
import type { Replay } from './replay.js';
import { StepPromise, scope } from './scope.js';
import { StepError } from './types.js';

type Functions = Readonly<Record<string, () => unknown>>;

/**
 * Runs `step.race`; `racers.ts` explains races. The winner is recorded only if the handler continues,
 * so that a retry by hand repeats a race whose error has failed the job.
 */
export function runRace<T>(replay: Replay, name: string, functions: Functions): Promise<T> {
  const { journal } = replay;
  const nested = replay.claim(EntryKind.RUN, name);
  if (nested !== null) return Promise.reject(nested);
  const entries = Array.isArray(functions) ? [] : Object.entries(functions ?? {});
  const stored = journal.stored.get(name);
  const { winner, lost } = JSON.parse((stored && decodeText(stored.value)) || 'null') ?? {};
  if (entries.length === 0 || entries.some(([, run]) => typeof run !== 'function'))
    replay.stop({ error: invalid(name, 'expected an object with functions, not their results') });
  else if (stored !== undefined && !entries.some(([key]) => key === winner))
    replay.stop({
      error: new StepError(name, 'STEP_CHANGED', 'it is stored with another winner: give it a new name'),
    });
  if (replay.hasEnded) return new Promise(() => {});

  const race: Race = { winner, lost: new Set(lost), isClosed: false };
  const outer = replay.scope;
  const seen = { isAwaited: false };
  const promise = new StepPromise<T>((resolve, reject) => {
    const finish = async (key: string, end: { value: unknown } | { error: unknown }): Promise<void> => {
      race.winner ??= key;
      if (race.winner !== key) return;
      if (!(await replay.close(race, outer.racers))) return;
      if (stored === undefined) {
        const steps = [...race.lost];
        journal.decide({
          name,
          value: Buffer.from(JSON.stringify({ winner: key, lost: steps })),
          lost: { steps },
        });
      }
      if ('value' in end) return resolve({ winner: key, value: end.value } as T);
      replay.rejected.push(Object.assign(seen, { resumption: end }));
      reject(end.error);
    };
    for (const [key, run] of entries)
      scope
        .run({ ...outer, racers: [...outer.racers, { race, key }] }, async () => run())
        .then(
          (value) => finish(key, { value }),
          (error: unknown) => finish(key, { error }),
        );
  });
  promise.catch(() => {});
  promise.onAwait = () => (seen.isAwaited = true);
  return promise;
}
