import type { GroupInfo, StepInfo } from './group-types.js';

/** Colours of the steps that need a reader's attention or have ended. */
const STYLES: Readonly<Record<string, string>> = {
  running: 'fill:#dbeafe,stroke:#1d4ed8,color:#000',
  succeeded: 'fill:#dcfce7,stroke:#15803d,color:#000',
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
    const style = STYLES[step.group?.state ?? step.state!];
    return style === undefined ? [] : `style s${i} ${style}`;
  });
  return ['flowchart LR', ...boxes, ...arrows, ...styles].join('\n  ');
}

function keyOf(jobId: string, groupId: string): string {
  return jobId === '' ? `group ${groupId}` : `job ${jobId}`;
}

function boxOf({ name, state, errorCode, group }: StepInfo): string {
  if (group === undefined) {
    const neverRan = state === 'cancelled' && (errorCode === 'SKIPPED' || errorCode === 'NOT_NEEDED');
    return `["${escaped(name)}<br>${neverRan ? errorCode.toLowerCase().replace('_', ' ') : state}"]`;
  }
  const { jobs, succeeded, failed } = group.counts;
  return `[["${escaped(name)}<br>${succeeded} of ${jobs} succeeded${failed > 0 ? `, ${failed} failed` : ''}"]]`;
}

/** Replaces each character that Mermaid, Markdown or HTML could interpret by an entity, and each invisible one by U+FFFD. */
function escaped(text: string): string {
  return text
    .replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '\uFFFD')
    .replace(/[^\p{L}\p{M}\p{N} -]|(?<![\p{L}\p{N}])[ -]/gu, (char) => `#${char.codePointAt(0)};`);
}
