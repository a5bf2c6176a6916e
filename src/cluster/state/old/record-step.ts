import { declare } from '../commands/declare.js';
import { answer, refuse } from '../commands/result.js';
import { createOwned, isNews, leasedJob, storeProgress } from '../commands/step-parts.js';
import { count } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { changeEntry, entriesOf, NEW_ENTRY, toEntry } from '../steps/journal.js';
import { fixedRefusal } from '../steps/room.js';
import { isStep } from '../steps/types.js';

/** The predecessor of `extendJournal`. Only logs from below `SINCE.longSteps` have it. */
export const recordStep = declare({
  number: 83,
  fields: record({ token: count, step: NEW_ENTRY }),
  answers: 1,
  apply(state, { token, step }) {
    const job = leasedJob(state, token);
    if (job === null) return;
    const { seq } = job;
    const entries = entriesOf(job);
    const known = entries.find((one) => one.name === step.name && isStep(one));
    if (known !== undefined && known.kind !== step.kind) return refuse(state, 'ID_REUSED');
    if (!isNews(known, step)) return answer(state, { seq });
    if (known === undefined) entries.push(toEntry(step, state.wall));
    else changeEntry(entries, known, { error: step.error });
    const needsGroup = step.kind === 'call' && step.error === null;
    const refusal = fixedRefusal(entries, false) ?? (needsGroup ? createOwned(state, job, step.name) : null);
    if (refusal !== null) return answer(state, refusal);
    storeProgress(state, job, entries);
    answer(state, { seq, value: 1 });
  },
});
