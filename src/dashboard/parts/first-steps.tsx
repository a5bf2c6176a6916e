import type { VNode } from 'preact';
import type { FunctionRow, Overview } from '../../server/dashboard-backend/view-types.js';
import { useWelcome } from '../view.js';
import { CommandLine } from './copy.js';
import { Empty } from './layout.js';

const EXAMPLE = 'reverse';

/** True until the first job arrives. The worker of the first step creates a function, which must not hide the second step. */
export function needsFirstSteps({ functions, attention, busiest }: Overview): boolean {
  const isUnused = (fn: FunctionRow): boolean =>
    fn.waiting + fn.scheduled + fn.running + fn.attemptsPerMinute === 0 && !fn.lastHour.some(Boolean);
  return functions <= 1 && [...attention, ...busiest].every((fn) => fn.function === EXAMPLE && isUnused(fn));
}

/** Stands in place of an empty list, with the commands that fill it. */
export function FirstSteps({
  title,
  text,
  onlyWorker,
}: {
  title: string;
  text: string;
  onlyWorker?: boolean;
}): VNode {
  if (!useWelcome().you.seesAll)
    return (
      <Empty title={title}>
        <p class="muted">{text} You see only what your roles permit.</p>
      </Empty>
    );
  return (
    <Empty title={title}>
      <p class="muted">{text}</p>
      <CommandLine
        label="Start a worker that reverses text"
        of={{ name: 'work', args: [EXAMPLE], program: ['rev'] }}
      />
      {!onlyWorker && (
        <CommandLine
          label="Then send it a job from a second terminal"
          of={{ name: 'submit', args: [EXAMPLE, 'Hello World!'], flags: { wait: true } }}
        />
      )}
      <small>
        In a checkout or an npm project, put <code>npx</code> before each command.
      </small>
    </Empty>
  );
}
