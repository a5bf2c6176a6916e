import type { VNode } from 'preact';
import type { WorkerRow } from '../../server/dashboard-backend/view-types.js';
import { counted } from '../../shared/base/text/phrases.js';
import { ActionButtons } from '../actions/buttons.js';
import { workerActions } from '../actions/catalog.js';
import { number } from '../format.js';
import { jobHref } from '../links.js';
import { FirstSteps } from '../parts/first-steps.js';
import { Heading, Meter, PageLink, State } from '../parts/layout.js';
import { LinkFilters, Listing, listQuery, TextFilter } from '../parts/lists.js';
import { type Column, Table } from '../parts/table.js';
import type { Params } from '../route.js';
import { age, useView } from '../view.js';

const COLUMNS: readonly Column<WorkerRow>[] = [
  {
    title: 'Worker',
    cell: ({ id, name, host, namespace }) => (
      <>
        {name || `Session ${id}`}
        {host !== '' && host !== name && <small class="below">on {host}</small>}
        {namespace !== 'default' && <small class="below">in {namespace}</small>}
      </>
    ),
  },
  { title: 'State', width: 9, cell: stateOf },
  { title: 'Node', width: 5, cell: ({ node }) => node },
  {
    title: 'Slots in use',
    kind: 'number',
    width: 8,
    cell: ({ usedSlots: used, stuckSlots: stuck, freeSlots: free }) => (
      <>
        {number(used + stuck)} of {number(used + stuck + free)}
        <Meter share={(used + stuck) / (used + stuck + free || 1)} />
      </>
    ),
  },
  {
    title: 'Failed in 10 min',
    kind: 'number',
    width: 8,
    cell: ({ recentFailures }) => number(recentFailures),
  },
  {
    title: 'Functions',
    kind: 'wide',
    cell: ({ functions, functionCount }) =>
      functions.join(', ') +
      (functionCount > functions.length ? ` and ${number(functionCount - functions.length)} more` : ''),
  },
  { title: 'Longest running job', kind: 'wide', cell: longestJobOf },
  {
    title: 'Actions',
    kind: 'buttons',
    width: 12,
    cell: (worker) => <ActionButtons actions={workerActions(worker)} />,
  },
];

function stateOf({ node, drain, resting, connected, jobs, usedSlots, stuckSlots }: WorkerRow): VNode {
  if (node === '') return <State tone="muted">Drained, gone</State>;
  if (!connected) return <State tone="bad">Disconnected</State>;
  if (stuckSlots > 0) return <State tone="bad">{number(stuckSlots)} stuck</State>;
  if (drain !== '') return <State tone="warn">{usedSlots > 0 ? 'Draining' : 'Drained'}</State>;
  if (resting) return <State tone="bad">Resting</State>;
  if (jobs.some((job) => job.slow)) return <State tone="warn">Slow job</State>;
  return usedSlots > 0 ? <State tone="accent">Working</State> : <State tone="muted">Idle</State>;
}

function longestJobOf({ jobs, namespace }: WorkerRow): VNode | undefined {
  const job = jobs.find((one) => one.slow) ?? jobs[0];
  return (
    job && (
      <PageLink class="clipped" href={jobHref(job.id, namespace)}>
        {job.function} <span class={job.slow ? 'warn' : 'muted'}>for {age(job.startedAt)}</span>
      </PageLink>
    )
  );
}

export function WorkersPage({ params }: { params: Params }): VNode {
  const view = useView({ view: 'workers', ...listQuery(params), function: params.function });
  return (
    <>
      <Heading title="Workers" lead={view.data && counted(view.data.total, 'worker')}>
        <LinkFilters names={['namespace', 'function']} />
        <TextFilter name="find" label="Find a worker" />
      </Heading>
      <Listing
        view={view}
        plural="workers"
        empty={
          <FirstSteps
            onlyWorker
            title="No workers are connected"
            text="Any program that reads standard input can be a worker."
          />
        }
      >
        {(rows) => <WorkerTable rows={rows} query={view.query} />}
      </Listing>
    </>
  );
}

export function WorkerTable(props: { rows: readonly WorkerRow[]; query?: string }): VNode {
  return (
    <Table
      label="Workers"
      noun="worker"
      columns={COLUMNS}
      keyOf={({ id, namespace, name }) => JSON.stringify([id, namespace, name])}
      {...props}
    />
  );
}
