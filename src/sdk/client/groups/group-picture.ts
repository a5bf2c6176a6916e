import type { GroupInfo, StepInfo } from '../../../shared/model/groups/group-types.js';

/** Colours of the steps that need a reader's attention or have ended. */
const STYLES: Readonly<Record<string, string>> = {
  running: 'fill:#dbeafe,stroke:#1d4ed8,color:#000',
  succeeded: 'fill:#dcfce7,stroke:#15803d,color:#000',
  retrying: 'fill:#fef3c7,stroke:#b45309,color:#000',
  failed: 'fill:#fee2e2,stroke:#b91c1c,color:#000',
};

/**
 * Returns the `steps` of a group as a Mermaid flowchart, without a final line break. A nested group is one box with its
 * progress. A predecessor outside the steps is a rounded box with its id. A group without `steps` is a single box.
 */
export function toMermaid(group: GroupInfo): string {
  const whole = {
    name: group.name || group.id,
    jobId: '',
    state: undefined,
    errorCode: '',
    errorMessage: '',
    group,
    after: [],
  };
  const steps: readonly StepInfo[] = group.steps.length > 0 ? group.steps : [whole];
  const nodes = new Map(steps.map((step, i) => [keyOf(step.jobId, step.group?.id ?? ''), `s${i}`]));
  const boxes = steps.map((step, i) => `s${i}${boxOf(step)}`);
  const arrows = new Set<string>();
  for (const [i, step] of steps.entries()) {
    for (const { jobId, groupId, on } of step.after) {
      const key = keyOf(jobId, groupId);
      if (!nodes.has(key)) {
        boxes.push(`s${nodes.size}(["${escaped(key)}"])`);
        nodes.set(key, `s${nodes.size}`);
      }
      arrows.add(`${nodes.get(key)} ${on === 'succeeded' ? '-->' : `-. ${on} .->`} s${i}`);
    }
  }
  const styles = steps.flatMap((step, i) => {
    const style = STYLES[stepState(step)];
    return style === undefined ? [] : `style s${i} ${style}`;
  });
  return ['flowchart LR', ...boxes, ...arrows, ...styles].join('\n  ');
}

function keyOf(jobId: string, groupId: string): string {
  return jobId === '' ? `group ${groupId}` : `job ${jobId}`;
}

/** The state of a step for people. A nested group whose jobs never ran has the state of such a job. */
export function stepState({ state, errorCode, group }: StepInfo): string {
  if (group !== undefined) {
    const { jobs, skipped, notNeeded } = group.counts;
    if (jobs > 0 && skipped + notNeeded === jobs) return skipped > 0 ? 'skipped' : 'not needed';
    return group.retrying > 0 ? 'retrying' : group.state;
  }
  if (state === 'cancelled' && ['SKIPPED', 'NOT_NEEDED', 'SUPERSEDED'].includes(errorCode))
    return errorCode.toLowerCase().replace('_', ' ');
  return errorCode !== '' && ['scheduled', 'queued', 'running'].includes(state!) ? 'retrying' : state!;
}

function boxOf(step: StepInfo): string {
  const [name, state] = [escaped(step.name), stepState(step)];
  const error =
    state === 'retrying' && step.errorCode !== ''
      ? `<br>${escaped(`${step.errorCode}: ${step.errorMessage}`.slice(0, 60))}`
      : '';
  if (step.group === undefined) return `["${name}<br>${state}${error}"]`;
  if (state === 'skipped' || state === 'not needed') return `[["${name}<br>${state}"]]`;
  const { jobs, succeeded, failed } = step.group.counts;
  const others = Object.entries({ failed, retrying: step.group.retrying }).map(([what, count]) =>
    count > 0 ? `, ${count} ${what}` : '',
  );
  return `[["${name}<br>${succeeded} of ${jobs} succeeded${others.join('')}${error}"]]`;
}

/** Replaces each character that Mermaid, Markdown or HTML could interpret by an entity, and each invisible one by U+FFFD. */
function escaped(text: string): string {
  return text
    .replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '\uFFFD')
    .replace(/[^\p{L}\p{M}\p{N} -]|(?<![\p{L}\p{N}])[ -]/gu, (char) => `#${char.codePointAt(0)};`);
}
