import type { VNode } from 'preact';
import { capitalized, counted, labelOf } from '../../live/phrases.js';
import type { JobList, JobRow, JobStateName } from '../../live/view-types.js';
import { ActionButtons } from '../actions/buttons.js';
import { jobActions } from '../actions/catalog.js';
import { connection } from '../connection.js';
import { duration, moment, NONE, number, shortId } from '../format.js';
import { jobHref } from '../links.js';
import { FirstSteps } from '../parts/first-steps.js';
import { JOB_STATES, JobState } from '../parts/job-state.js';
import { Heading, Time } from '../parts/layout.js';
import { LinkFilters, Listing, listQuery, setFilter, TextFilter } from '../parts/lists.js';
import { type Column, Table } from '../parts/table.js';
import type { Params } from '../route.js';
import { age, useView, useWelcome } from '../view.js';

const STATES = Object.keys(JOB_STATES) as JobStateName[];
const PERIODS_MS = [300_000, 3_600_000, 86_400_000, 604_800_000];

const COLUMNS: readonly Column<JobRow>[] = [
  {
    title: 'Job',
    width: 7,
    cell: (job) => (
      <a href={jobHref(job.id, job.namespace)} title={job.id}>
        <code>{shortId(job.id)}</code>
      </a>
    ),
  },
  {
    title: 'Function',
    width: 9,
    cell: (job) => (
      <span class="clipped" title={labelOf(job)}>
        {labelOf(job)}
      </span>
    ),
  },
  { title: 'State', width: 7.5, cell: (job) => <JobState of={job.state} /> },
  { title: 'Ended or accepted', width: 8.5, cell: (job) => <Time at={job.endedAt || job.createdAt} /> },
  {
    title: 'Last error',
    kind: 'wide',
    cell: ({ error }) =>
      error && (
        <span class="clipped" title={error.message}>
          <code>{error.code}</code> <span class="muted">{error.message}</span>
        </span>
      ),
  },
  {
    title: 'Worker',
    kind: 'minor',
    width: 7,
    cell: ({ worker }) => (
      <span class="clipped" title={worker}>
        {worker}
      </span>
    ),
  },
  { title: 'Attempts', kind: 'number minor', width: 5, cell: attemptsOf },
  { title: 'Run time', kind: 'number minor', width: 5.5, cell: runTimeOf },
  {
    title: 'Actions',
    kind: 'buttons',
    width: 7.5,
    cell: (job) => <ActionButtons actions={jobActions(job).filter(({ ask }) => ask.do === 'retry')} />,
  },
];

export function attemptsOf({ attempt, maxAttempts }: JobRow): string {
  return maxAttempts === 0 ? number(attempt) : `${number(attempt)} of ${number(maxAttempts)}`;
}

function runTimeOf({ state, startedAt, endedAt }: JobRow): string {
  if (state === 'running') return age(startedAt);
  // A cancelled or expired job may have ended long after its last attempt.
  return startedAt > 0 && (state === 'succeeded' || state === 'failed')
    ? duration(endedAt - startedAt)
    : NONE;
}

export function JobsPage({ params }: { params: Params }): VNode {
  const state = STATES.find((one) => one === params.state);
  const since = Date.parse(params.since ?? '') || undefined;
  const view = useView({
    view: 'jobs',
    ...listQuery(params),
    function: params.function,
    error: params.error,
    key: params.key,
    state,
    since,
  });
  const { data } = view;
  const isSearching = data?.search?.done === false && data.rows.length === 0;
  // The URL holds a point in time, so that a link shows the same jobs later.
  const setPeriod = (ms: string): void =>
    setFilter('since', ms && new Date(connection.now - Number(ms)).toISOString());
  return (
    <>
      <Heading title="Jobs" lead={data && summaryOf(data)}>
        <LinkFilters names={['namespace', 'key']} />
      </Heading>
      <div class="filters">
        <TextFilter
          name="find"
          label="Search"
          hint={`ID, key, worker, metadata${useWelcome().payloads ? ', payload' : ''}`}
        />
        <label>
          <small>State</small>
          <select value={state ?? ''} onChange={(event) => setFilter('state', event.currentTarget.value)}>
            <option value="">Any state</option>
            {STATES.map((one) => (
              <option key={one} value={one}>
                {capitalized(one)}
              </option>
            ))}
          </select>
        </label>
        <TextFilter name="function" label="Function" hint="Exact name" />
        <TextFilter name="error" label="Error" hint="Code or text" />
        <label>
          <small>Since</small>
          <select
            value={since === undefined ? '' : 'chosen'}
            onChange={(event) => setPeriod(event.currentTarget.value)}
          >
            <option value="">Any time</option>
            {since !== undefined && (
              <option value="chosen" disabled>
                {moment(since, 'minute')}
              </option>
            )}
            {PERIODS_MS.map((ms) => (
              <option key={ms} value={ms}>
                {duration(ms)} ago
              </option>
            ))}
          </select>
        </label>
      </div>
      <Listing
        view={isSearching ? { query: view.query } : view}
        plural="jobs"
        empty={
          <FirstSteps
            title="No jobs"
            text="A job is listed from its submission until its retention has passed."
          />
        }
      >
        {(rows) => <JobTable rows={rows} query={view.query} />}
      </Listing>
    </>
  );
}

function summaryOf({ total, search }: JobList): string {
  if (search?.done === false) return `Searched ${number(search.searched)} of ${counted(search.of, 'job')}…`;
  const skipped = search?.onDisk
    ? `. ${counted(search.onDisk, 'job on disk was', 'jobs on disk were')} not searched.`
    : '';
  return `${total === null ? 'Matching jobs' : counted(total, 'job')}${(total ?? 2) > 1 ? ', newest first' : ''}${skipped}`;
}

export function JobTable(props: { rows: readonly JobRow[]; query?: string }): VNode {
  return (
    <Table
      label="Jobs"
      noun="job"
      phone="blocks unlabelled"
      columns={COLUMNS}
      keyOf={(job) => job.id}
      {...props}
    />
  );
}
