/** What the retry of a durable job, or of its child, needs first. */
import type { JobInfo } from '../../../sdk/client/index.js';
import type { Formats } from './formats.js';

/** Id of the job whose step has this group; undefined for other groups. */
export function parentOf(groupId: string): string | undefined {
  return /^([0-9A-Z]{26})(\.\d+)?\//.exec(groupId)?.[1];
}

/** The retry of a job does not retry the children that have failed it, or that were cancelled with it. Returns the commands that do. */
export function childRetries({ journal = [], state, error }: JobInfo, command: Formats['command']): string[] {
  return journal
    .filter((step) => step.kind === 'call' && !step.error)
    .filter((step) =>
      state === 'cancelled' ? step.state !== 'ended' : error?.message.startsWith(`step "${step.name}": job `),
    )
    .map(({ groupId }) =>
      command({ name: 'jobs retry', flags: { group: groupId, state: 'failed,cancelled,expired' } }),
    );
}

/** A parent may have undone its work after the failure of a child, which a retry would then do again. '' if the job is no child. */
export function parentCheck({ groupId }: JobInfo, command: Formats['command']): string {
  const parent = parentOf(groupId);
  return parent === undefined
    ? ''
    : `check that its parent has not continued without it: ${command({ name: 'jobs get', args: [parent] })}`;
}
