import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Overview, Range, Status } from '../../server/dashboard-backend/view-types.js';
import { counted } from '../../shared/base/text/phrases.js';
import { ActionButtons } from '../actions/buttons.js';
import { backoffActions } from '../actions/catalog.js';
import { duration, NONE, number } from '../format.js';
import { FirstSteps, needsFirstSteps } from '../parts/first-steps.js';
import { BacklogChart, RateChart, StartChart } from '../parts/history.js';
import { Card, Figure, Onward, useTitle, Verdict } from '../parts/layout.js';
import { Unavailable } from '../parts/lists.js';
import { Problems, StateUnknown } from '../parts/problems.js';
import { href, type Params, setParams } from '../route.js';
import { useView, useWelcome, type View } from '../view.js';
import { FailedFigure, FunctionTable, WaitingFigure } from './functions.js';

const PROBLEMS_SHOWN = 3;
const RANGES: Readonly<Record<Range, string>> = { '5m': '5 min', '1h': '1 h', '24h': '24 h' };

export function OverviewPage({
  params,
  status,
  isLive,
}: {
  params: Params;
  status: View<Status>;
  isLive: boolean;
}): VNode {
  useTitle('Overview');
  const view = useView({ view: 'overview' });
  const { ranges, you } = useWelcome();
  const { data } = view;
  const range = ranges.find((one) => one === params.range) ?? ranges[0];
  return (
    <>
      <h1 class="spoken">Overview</h1>
      <Card>
        {!isLive && <StateUnknown />}
        {status.data ? <Sentences status={status.data} isLive={isLive} /> : <Unavailable view={status} />}
      </Card>
      {data === undefined ? <Unavailable view={view} /> : <Figures of={data} />}
      {!!data?.backoffs.length && (
        <div class="row">
          <ActionButtons actions={backoffActions(data.backoffs)} />
        </div>
      )}
      {data !== undefined && needsFirstSteps(data) && (
        <Card>
          <FirstSteps
            title="Run your first job"
            text={
              data.workers?.count
                ? 'A worker is connected and waits for a job.'
                : 'Jobs and workers appear here as soon as they exist.'
            }
          />
        </Card>
      )}
      {data !== undefined && !needsFirstSteps(data) && (
        <>
          {range !== undefined && <Activity range={range} />}
          <Card
            title={data.attention.length > 0 ? 'Functions, problems first' : 'Busiest functions'}
            tools={<Onward to={href('functions')}>All functions</Onward>}
          >
            <FunctionTable rows={[...data.attention, ...data.busiest]} />
          </Card>
          {!you.seesAll && <small>The figures cover only the functions that you may see.</small>}
        </>
      )}
    </>
  );
}

function Sentences({
  status: { problems, problemCount, healthy },
  isLive,
}: {
  status: Status;
  isLive: boolean;
}): VNode | null {
  const [isOpen, setOpen] = useState(false);
  if (problemCount === 0) return isLive ? <Verdict tone="good">{healthy}</Verdict> : null;
  return (
    <>
      <Problems withLinks of={isOpen ? problems : problems.slice(0, PROBLEMS_SHOWN)} />
      {problemCount > PROBLEMS_SHOWN && (
        <div class="table-foot row spread">
          <button type="button" class="quiet" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {isOpen ? 'Show fewer' : `Show ${counted(problemCount - PROBLEMS_SHOWN, 'more problem')}`}
          </button>
          {isOpen && problemCount > problems.length && (
            <small>
              The {problems.length} most severe of {number(problemCount)}
            </small>
          )}
        </div>
      )}
    </>
  );
}

function Figures({ of }: { of: Overview }): VNode {
  const { timeToStart, workers, nodes, acceptedPerSecondHourAgo: before } = of;
  return (
    <dl class="card figures">
      <Figure label="Accepted/s" value={number(of.acceptedPerSecond)}>
        {before === null ? `${number(of.succeededPerSecond)} succeeded/s` : `${number(before)} an hour ago`}
      </Figure>
      {useWelcome().you.seesAll ? (
        <Figure label="Time to start" value={timeToStart ? duration(timeToStart.medianMs) : NONE}>
          {timeToStart ? `95 % within ${duration(Math.max(1, timeToStart.p95Ms))}` : 'no recent start'}
        </Figure>
      ) : (
        <Figure label="Scheduled" value={number(of.scheduled)} />
      )}
      <WaitingFigure of={of} />
      <Figure label="Running" value={number(of.running)}>
        {workers &&
          (workers.count + of.running === 0 ? 'no workers' : `of ${counted(workers.slots, 'slot')}`)}
      </Figure>
      <FailedFigure of={of} />
      {nodes ? (
        <Figure
          label="Nodes online"
          value={`${nodes.online} of ${nodes.total}`}
          tone={nodes.online < nodes.total ? 'bad' : undefined}
        >
          {nodes.canLose > 0
            ? `can lose ${counted(nodes.canLose, 'node')}`
            : nodes.online * 2 > nodes.total
              ? 'cannot lose a node'
              : 'too many are offline'}
        </Figure>
      ) : (
        <Figure label="Functions" value={number(of.functions)} />
      )}
    </dl>
  );
}

function Activity({ range }: { range: Range }): VNode {
  const view = useView({ view: 'history', range });
  const { ranges, you } = useWelcome();
  return (
    <div class="labelled">
      <div class="row spread">
        <h2>Activity</h2>
        <fieldset class="segments" aria-label="Period of the charts">
          {ranges.map((one) => (
            <button
              key={one}
              type="button"
              class="quiet"
              aria-pressed={one === range}
              onClick={() => setParams({ range: one })}
            >
              {RANGES[one]}
            </button>
          ))}
        </fieldset>
      </div>
      {view.data === undefined ? (
        <Unavailable view={view} />
      ) : (
        <div class="pair">
          <RateChart of={view.data} />
          {you.seesAll ? <StartChart of={view.data} /> : <BacklogChart of={view.data} />}
        </div>
      )}
    </div>
  );
}
