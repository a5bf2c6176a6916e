import type { VNode } from 'preact';
import {
  type Ask,
  type BulkAsk,
  type BulkProgress,
  type Done,
  type Failure,
  LIMITS,
} from '../../server/dashboard-backend/protocol.js';
import { capitalized, counted, jobsAre, whole } from '../../shared/base/text/phrases.js';
import { connection } from '../connection.js';
import { jobHref } from '../links.js';
import { CommandLine } from '../parts/copy.js';
import { Icon } from '../parts/icon.js';
import { Meter, State } from '../parts/layout.js';
import { Store, useStore } from '../store.js';
import type { Action } from './catalog.js';

/** Has neither `done` nor `error` until the node has answered. */
interface Outcome {
  readonly action: Action;
  readonly done?: Done;
  readonly error?: Failure;
  /** Of an action on many jobs: what the node has confirmed, and whether the user has asked to stop. */
  readonly progress?: Pick<BulkProgress, 'changed'>;
  readonly isStopped?: boolean;
}

const outcomes = new Store<readonly Outcome[]>([]);

function keep(test: (outcome: Outcome) => boolean): void {
  outcomes.set(outcomes.value.filter(test));
}

const keyOf = (action: Action): string => JSON.stringify(action.each ?? action.ask);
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
  if (action.each) await performEach(action, action.each);
  else if ('after' in action.ask) await performSteps(action, action.ask);
  else update(action, await connection.ask(action.ask));
}

/** Returns the changed outcome; undefined if it has been discarded. */
function update(action: Action, change: Partial<Outcome>): Outcome | undefined {
  outcomes.set(outcomes.value.map((one) => (one.action === action ? { ...one, ...change } : one)));
  return outcomes.value.find((one) => one.action === action);
}

/** Why an action on many jobs may leave out some of them. */
const WHY_LEFT: Readonly<Record<BulkAsk['do'], string>> = {
  'retry-failures':
    'at most once and already started, overtaken by a newer job of its key, changed in the meantime, or parent has continued',
  'acknowledge-failures': 'changed in the meantime',
  'delete-failures': 'changed in the meantime, or parent unfinished',
  'end-backoff': 'started in the meantime',
  'retry-members':
    'deleted, changed in the meantime, condition not met, undo started, parent has continued, at most once and already started, or overtaken by a newer job of its key',
};

async function performSteps(action: Action, ask: BulkAsk): Promise<void> {
  let progress: BulkProgress = ask;
  let isDone = false;
  while (!isDone) {
    const outcome = update(action, { progress });
    if (outcome === undefined || outcome.isStopped) break;
    const { after, changed, skipped } = progress;
    const answer = await connection.ask({ ...ask, after, changed, skipped });
    if ('error' in answer) return void update(action, answer);
    progress = answer.done.bulk!;
    isDone = answer.done.bulk!.isDone;
  }
  finish(action, progress.changed, isDone, WHY_LEFT[ask.do]);
}

/** Pause between two requests, ms. It keeps the page below the node's limit of messages. */
const PAUSE_MS = 3_000 / LIMITS.messagesPerSecond;

/** Leaves out each job whose state no longer allows the action. Any other error ends the action. */
async function performEach(action: Action, asks: readonly Ask[]): Promise<void> {
  let changed = 0;
  let why = '';
  for (const ask of asks) {
    const outcome = update(action, { progress: { changed } });
    if (outcome === undefined || outcome.isStopped) return finish(action, changed, false, why);
    const answer = await connection.ask(ask);
    if (!('error' in answer)) changed++;
    else if (['WRONG_STATE', 'NOT_FOUND'].includes(answer.error.reason))
      why ||= `for example, ${answer.error.message}`;
    else return void update(action, answer);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
  finish(action, changed, true, why);
}

function finish(action: Action, changed: number, isDone: boolean, why: string): void {
  const { jobs, done } = action.bulk!;
  const left = jobs - changed;
  const rest =
    left <= 0
      ? ''
      : isDone
        ? ` ${whole(left)} left out: ${why}.`
        : ` Stopped before the other ${whole(left)}.`;
  update(action, { progress: { changed }, done: { text: `${jobsAre(changed)} ${done}.${rest}` } });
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
  const { action, done, error, progress } = outcome;
  const { bulk } = action;
  const changed = progress?.changed ?? 0;
  const dismiss = (): void => keep((other) => other !== outcome);
  const isUnknown = error?.outcome === 'UNKNOWN';
  const failure = isUnknown
    ? 'Could not confirm whether the action was applied.'
    : changed > 0
      ? 'The action has ended early.'
      : 'The action was not applied.';
  return (
    <div class="outcome stack">
      <div class="outcome-head">
        {isPending(outcome) ? (
          <State tone="muted" icon="clock" />
        ) : (
          <State tone={done ? 'good' : isUnknown ? 'warn' : 'bad'} />
        )}
        <strong>
          {done?.text ?? (error ? failure : `${action.title}${bulk ? '' : ': waiting for the node'}…`)}
        </strong>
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
      {bulk && isPending(outcome) && (
        <div class="row spread">
          <span aria-live="off">
            {whole(changed)} of {whole(bulk.jobs)}
            <Meter share={changed / bulk.jobs} />
            <small class="below">Keep this tab open until the end.</small>
          </span>
          <button
            type="button"
            disabled={outcome.isStopped}
            onClick={() => update(action, { isStopped: true })}
          >
            Stop
          </button>
        </div>
      )}
      {bulk && error && changed > 0 && (
        <p>
          {isUnknown && 'At least '}
          {whole(changed)} of {counted(bulk.jobs, 'job')} {changed === 1 ? 'is' : 'are'} {bulk.done}.
        </p>
      )}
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
      {action.command && action.consequence === undefined && !isUncertain(outcome) && (
        <CommandLine label="The same as a command" of={action.command} />
      )}
    </div>
  );
}
