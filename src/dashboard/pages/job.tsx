import type { ComponentChildren, VNode } from 'preact';
import { capitalized, counted, cut, labelOf } from '../../live/phrases.js';
import type { ErrorText, JobDetail, JobRow } from '../../live/view-types.js';
import { ActionButtons } from '../actions/buttons.js';
import { jobActions } from '../actions/catalog.js';
import { duration, moment, number, shortId } from '../format.js';
import { functionHref, listHref } from '../links.js';
import { CopyButton } from '../parts/copy.js';
import { Icon, type IconName, type Tone } from '../parts/icon.js';
import { JOB_STATES, JobState } from '../parts/job-state.js';
import { Card, Facts, Heading, Meter, Time, Verdict } from '../parts/layout.js';
import { Unavailable } from '../parts/lists.js';
import type { Params } from '../route.js';
import { age, useView } from '../view.js';
import { JobContent } from './job-content.js';
import { attemptsOf } from './jobs.js';

export function JobPage({ params: { id = '', namespace } }: { params: Params }): VNode {
  const view = useView({ view: 'job', job: id, namespace });
  const job = view.data;
  const title = `Job ${shortId(id)}`;
  if (job === undefined)
    return (
      <>
        <Heading title={title} />
        <Card>
          <Unavailable view={view} />
        </Card>
      </>
    );
  return (
    <>
      <Heading title={title} badge={<JobState of={job.state} />} lead={labelOf(job)}>
        <ActionButtons withCommands actions={jobActions(job)} />
      </Heading>
      <Card>
        {sentencesOf(job).map((text, index) => (
          <Verdict key={index} {...JOB_STATES[job.state]}>
            {text}
          </Verdict>
        ))}
      </Card>
      <div class="pair">
        <Card title="History">
          <History of={job} />
        </Card>
        <div class="column">
          <Details of={job} />
          {job.metadata.length > 0 && (
            <Card title="Metadata">
              <Facts of={job.metadata} />
            </Card>
          )}
          <JobContent job={job} part="payload" />
          {job.result !== null && <JobContent job={job} part="result" />}
        </div>
      </div>
    </>
  );
}

/** Tells how the job has ended, or what it waits for. */
function sentencesOf(job: JobDetail): readonly string[] {
  switch (job.state) {
    case 'scheduled':
      return [
        `${job.attempt > 0 ? `Attempt ${job.attempt + 1} is` : 'The job is'} due at ${moment(job.dueAt)}.`,
        ...job.why,
      ];
    case 'queued':
      return job.why.length > 0 ? job.why : ['The job waits for its turn.'];
    case 'running':
      return [
        `Running on ${job.worker} for ${age(job.startedAt)}.${job.cancelRequested ? ' The worker was asked to stop.' : ''}`,
      ];
    case 'succeeded':
      return [`Succeeded ${duration(job.endedAt - job.createdAt)} after its submission.`];
    case 'failed':
      return [
        `Failed after ${counted(job.attempt, 'attempt')}: ${cut(job.error?.message.split('\n')[0] || job.error?.code || 'no error was reported', 160)}`,
      ];
    case 'cancelled':
      return [job.cancelReason === '' ? 'The job was cancelled.' : `Cancelled: ${job.cancelReason}`];
    case 'expired':
      return ['Expired: the job did not start before its deadline.'];
  }
}

/** Fields that other parts of the page show. */
type Elsewhere =
  | keyof JobRow
  | 'why'
  | 'attempts'
  | 'progress'
  | 'metadata'
  | 'payload'
  | 'result'
  | `cancel${string}`;

function Details({ of: job }: { of: JobDetail }): VNode {
  const time = (at: number): VNode | null => (at > 0 ? <Time at={at} /> : null);
  const facts: Record<
    Exclude<keyof JobDetail, Elsewhere> | 'function' | 'key' | 'attempt' | 'dueAt',
    [string, ComponentChildren]
  > = {
    function: ['Function', <a href={functionHref(job)}>{labelOf(job)}</a>],
    key: ['Key', job.key !== '' && <a href={listHref('jobs', job, { key: job.key })}>{job.key}</a>],
    uniqueKey: ['Unique key', job.uniqueKey || null],
    priority: ['Priority', capitalized(job.priority)],
    attempt: ['Attempts', attemptsOf(job)],
    nominalAt: ['Scheduled for', time(job.nominalAt)],
    startDeadlineAt: ['Must start before', time(job.startDeadlineAt)],
    dueAt: ['Times out at', job.state === 'running' && time(job.dueAt)],
    traceparent: ['Trace', job.traceparent !== '' && <code>{job.traceparent}</code>],
  };
  return (
    <Card
      title="Details"
      tools={
        <span class="row">
          <code>{job.id}</code>
          <CopyButton text={job.id} what="ID" />
        </span>
      }
    >
      <Facts of={Object.values(facts)} />
    </Card>
  );
}

function History({ of: job }: { of: JobDetail }): VNode {
  const { attempts, progress } = job;
  return (
    <ol class="card-body">
      <Step tone="muted" icon="down" title="Accepted" at={job.createdAt} />
      {attempts.flatMap((attempt, index) => {
        const { error, startedAt, endedAt } = attempt;
        const previous = attempts[index - 1];
        const missing = attempt.number - (previous?.number ?? 0) - 1;
        const isLast = index === attempts.length - 1;
        const [tone, verb]: [Tone, string] = error
          ? ['bad', 'failed']
          : isLast && job.state === 'running'
            ? ['accent', 'is running']
            : isLast && job.state === 'succeeded'
              ? ['good', 'succeeded']
              : ['muted', 'ended'];
        const facts = [
          `Worker ${attempt.worker}`,
          attempt.node && `node ${attempt.node}`,
          missing <= 0 && `waited ${duration(startedAt - (previous?.endedAt || job.createdAt))}`,
          endedAt > 0 && `ran ${duration(endedAt - startedAt)}`,
        ];
        return [
          missing > 0 && (
            <Step
              key={`before ${index}`}
              tone="muted"
              title={`${counted(missing, 'attempt is', 'attempts are')} no longer stored`}
              at={0}
            />
          ),
          <Step
            key={index}
            tone={tone}
            title={`Attempt ${attempt.number} ${verb}`}
            at={endedAt || startedAt}
            error={error}
          >
            <small>{facts.filter(Boolean).join(' · ')}</small>
            {tone === 'accent' && progress && (
              <p>
                {progress.message}{' '}
                {progress.denominator > 0 && (
                  <>
                    {number(progress.numerator)} of {number(progress.denominator)}
                    <Meter share={progress.numerator / progress.denominator} />
                  </>
                )}
              </p>
            )}
          </Step>,
        ];
      })}
      {job.state !== 'running' && (
        <Step
          {...JOB_STATES[job.state]}
          title={job.state === 'scheduled' ? 'Due' : capitalized(job.state)}
          at={job.state === 'scheduled' ? job.dueAt : job.endedAt}
          error={
            job.state !== 'failed' || job.error?.code === attempts.at(-1)?.error?.code ? null : job.error
          }
        />
      )}
    </ol>
  );
}

interface StepProps {
  readonly tone: Tone;
  readonly icon?: IconName;
  readonly title: string;
  /** Unix ms; 0: none. */
  readonly at: number;
  readonly error?: ErrorText | null;
  readonly children?: ComponentChildren;
}

function Step({ tone, icon, title, at, error, children }: StepProps): VNode {
  return (
    <li class="event">
      <span class={`event-mark ${tone}`}>
        <Icon name={icon ?? tone} />
      </span>
      <strong>{title}</strong>
      <small>{at > 0 && <Time at={at} precision="millisecond" />}</small>
      <div class="event-more">
        {children}
        {error && (
          <pre class="text">
            <span class="bad">{error.code}</span> {error.message}
          </pre>
        )}
      </div>
    </li>
  );
}
