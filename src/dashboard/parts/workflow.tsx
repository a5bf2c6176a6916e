import type { VNode } from 'preact';
import type { GroupRow, On, StepRow } from '../../server/dashboard-backend/group-types.js';
import { capitalized, counted } from '../../shared/base/text/phrases.js';
import { number } from '../format.js';
import { groupHref, jobHref } from '../links.js';
import { GROUP_STATES, Progress } from './group-state.js';
import { jobLook, type Look, NOT_NEEDED, PENDING, SKIPPED, Standing } from './job-state.js';
import { type Cell, layOut } from './workflow-layout.js';

/* The steps are a list whose text contains all conditions. The lines only repeat them. On a phone, the steps form one column. */

/** Size of a step, the gaps between steps, and the margin for the arcs on a phone, rem. */
const SIZES = { width: 11.5, height: 5, across: 3, down: 0.75, gutter: 3 };
const [COLUMN, ROW] = [SIZES.width + SIZES.across, SIZES.height + SIZES.down];
const VARIABLES = Object.fromEntries(
  Object.entries(SIZES).map(([name, size]) => [`--${name}`, `${size}rem`]),
);
const ARROW = 'm-.35-.25l.35.25-.35.25';

const PHRASES: Readonly<Record<On, string>> = {
  succeeded: 'after',
  ended: 'after any end of',
  failed: 'on failure of',
  each: 'for each of',
  undo: 'undo on failure of',
};

const middleOf = (row: number): number => row * ROW + SIZES.height / 2;

/** The line from the first of the cells, through the free ones, to the left side of the last. */
function lineThrough(cells: readonly Cell[]): string {
  const { width, across } = SIZES;
  const parts = cells.slice(1).map(({ column, row }, i) => {
    const [x, y] = [column * COLUMN, middleOf(row)];
    return `H${x - across}C${x - across / 2} ${middleOf(cells[i]!.row)} ${x - across * 0.6} ${y} ${x - 0.4} ${y}H${x}`;
  });
  return `M${cells[0]!.column * COLUMN + width} ${middleOf(cells[0]!.row)}${parts.join('')}${ARROW}`;
}

/** The arc between two rows of one column. It leaves a step below the place at which arcs arrive. */
function arcBetween(from: number, to: number): string {
  const x = SIZES.gutter * (1 - 1.2 * ((to - from) / (to - from + 1.5)));
  const [start, end] = [middleOf(from) + 1, middleOf(to) - 1];
  return `M${SIZES.gutter} ${start}C${x} ${start} ${x} ${end} ${SIZES.gutter - 0.4} ${end}h.4${ARROW}`;
}

export function Workflow({ steps, namespace }: { steps: readonly StepRow[]; namespace: string }): VNode {
  const { paths, columns, rows } = layOut(steps);
  const lines = (
    form: string,
    width: number,
    height: number,
    draw: (from: number, to: number) => string,
  ): VNode => (
    <svg class={form} viewBox={`0 0 ${width} ${height}`} style={{ width: `${width}rem` }} aria-hidden="true">
      {steps.map(({ after }, to) =>
        after.map(
          ([from, on]) =>
            from >= 0 && (
              <path key={`${from} ${on}`} class={`on-${on === 'undo' ? 'failed' : on}`} d={draw(from, to)} />
            ),
        ),
      )}
    </svg>
  );
  const line = (from: number, to: number): string => {
    const target = paths[to]![0]!;
    return lineThrough([...paths[from]!.filter(({ column }) => column < target.column), target]);
  };
  return (
    <div class="workflow" style={VARIABLES}>
      <div class={columns > 1 ? 'linked' : undefined}>
        {columns > 1 && lines('desktop', columns * COLUMN - SIZES.across, rows * ROW - SIZES.down, line)}
        {columns > 1 && lines('phone', SIZES.gutter, steps.length * ROW - SIZES.down, arcBetween)}
        <ol aria-label="Steps">
          {steps.map((step, position) => {
            const { column, row } = paths[position]![0]!;
            const to = 'job' in step ? jobHref(step.job.id, namespace) : groupHref(step.group.id, namespace);
            return (
              <li key={to} style={{ '--cell': `${row + 1} / ${column + 1}` }}>
                <Step of={step} to={to} conditions={conditionsOf(step, steps)} />
              </li>
            );
          })}
        </ol>
      </div>
    </div>
  );
}

function Step({ of: step, to, conditions }: { of: StepRow; to: string; conditions: string }): VNode {
  const look = lookOf(step);
  return (
    <a class={`step ${look.tone}`} href={to} title={`${step.name}\n${conditions}`.trim()}>
      <strong class="clipped">{step.name}</strong>
      <span class="step-state">
        <Standing of={look} />
        {'group' in step && <small class="clipped">{amountOf(step.group, look)}</small>}
      </span>
      <small class="clipped">{conditions}</small>
      {'group' in step && <Progress of={step.group} />}
    </a>
  );
}

/** The jobs of a nested group to which its look applies. While it is in progress: those that have ended. */
function amountOf({ counts: { jobs, live, failed } }: GroupRow, look: Look): string {
  if (look === GROUP_STATES.failed && failed > 0) return `${number(failed)} of ${number(jobs)}`;
  if (live === 0 || look === PENDING) return counted(jobs, 'job');
  return jobs < 100 ? `${jobs - live} of ${jobs}` : `${Math.floor((100 * (jobs - live)) / jobs)} %`;
}

/** A nested group whose jobs all share one fate looks like such a job. */
function lookOf(step: StepRow): Look {
  if (step.retryError !== undefined) return { tone: 'warn', icon: 'clock', label: 'Retrying' };
  if ('job' in step) return step.isPending && step.job.state === 'scheduled' ? PENDING : jobLook(step.job);
  const { state, counts } = step.group;
  if (state === 'open' || state === 'cancelled' || counts.jobs === 0) return GROUP_STATES[state];
  if (counts.live === counts.jobs && step.isPending) return PENDING;
  if (counts.skipped === counts.jobs) return SKIPPED;
  return counts.notNeeded === counts.jobs ? NOT_NEEDED : GROUP_STATES[state];
}

/** For example "After load, clean; on failure of check". */
function conditionsOf({ after }: StepRow, steps: readonly StepRow[]): string {
  const parts = Object.entries(PHRASES).flatMap(([wanted, phrase]) => {
    const positions = new Set(after.filter(([, on]) => on === wanted).map(([position]) => position));
    const names = [...positions].map((position) => steps[position]?.name ?? 'other jobs');
    return names.length === 0 ? [] : `${phrase} ${names.join(', ')}`;
  });
  return capitalized(parts.join('; '));
}
