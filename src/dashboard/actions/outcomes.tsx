import type { VNode } from 'preact';
import { capitalized } from '../../live/phrases.js';
import type { Done, Failure } from '../../live/protocol.js';
import { connection } from '../connection.js';
import { jobHref } from '../links.js';
import { CommandLine } from '../parts/copy.js';
import { Icon } from '../parts/icon.js';
import { State } from '../parts/layout.js';
import { Store, useStore } from '../store.js';
import type { Action } from './catalog.js';

/** Has neither `done` nor `error` until the node has answered. */
interface Outcome {
  readonly action: Action;
  readonly done?: Done;
  readonly error?: Failure;
}

const outcomes = new Store<readonly Outcome[]>([]);

function keep(test: (outcome: Outcome) => boolean): void {
  outcomes.set(outcomes.value.filter(test));
}

const keyOf = (action: Action): string => JSON.stringify(action.ask);
const isPending = (outcome: Outcome): boolean => !outcome.done && !outcome.error;
/** Such an outcome stays until the user dismisses it. The others also end with the next action or page. */
const isUncertain = (outcome: Outcome): boolean => isPending(outcome) || outcome.error?.outcome === 'UNKNOWN';

addEventListener('hashchange', () => keep(isUncertain));
connection.link.follow(() => keep(() => connection.link.value.phase !== 'sign-in'));

/** Sends an action and shows its outcome. Does nothing while the same action waits for its answer. */
export async function perform(action: Action): Promise<void> {
  const isSame = (outcome: Outcome): boolean => keyOf(outcome.action) === keyOf(action);
  if (outcomes.value.some((one) => isSame(one) && isPending(one))) return;
  outcomes.set([...outcomes.value.filter((one) => isUncertain(one) && !isSame(one)), { action }]);
  const answer = await connection.ask(action.ask);
  outcomes.set(outcomes.value.map((one) => (isSame(one) ? { action, ...answer } : one)));
}

export function Outcomes(): VNode {
  return (
    <div class="outcomes stack" role="log" aria-label="Outcomes of actions">
      {useStore(outcomes).map((outcome) => (
        <Report key={keyOf(outcome.action)} outcome={outcome} />
      ))}
    </div>
  );
}

function Report({ outcome }: { outcome: Outcome }): VNode {
  const { action, done, error } = outcome;
  const dismiss = (): void => keep((other) => other !== outcome);
  const isUnknown = error?.outcome === 'UNKNOWN';
  const failure = isUnknown
    ? 'Could not confirm whether the action was applied.'
    : 'The action was not applied.';
  return (
    <div class="outcome stack">
      <div class="outcome-head">
        {isPending(outcome) ? (
          <State tone="muted" icon="clock" />
        ) : (
          <State tone={done ? 'good' : isUnknown ? 'warn' : 'bad'} />
        )}
        <strong>{done?.text ?? (error ? failure : `${action.title}: waiting for the node…`)}</strong>
        <button
          type="button"
          class="quiet"
          aria-label="Dismiss"
          disabled={isPending(outcome)}
          onClick={dismiss}
        >
          <Icon name="close" />
        </button>
      </div>
      {error && (
        <p>
          {action.title}: {capitalized(error.message)} <code>{error.reason}</code>
        </p>
      )}
      {isUnknown && (
        <a class="button" href={action.check} onClick={dismiss}>
          Check now
        </a>
      )}
      {done?.job && <a href={jobHref(done.job)}>View the job</a>}
      {action.consequence === undefined && !isUncertain(outcome) && (
        <CommandLine label="The same as a command" of={action.command} />
      )}
    </div>
  );
}
