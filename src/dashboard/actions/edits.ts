/** The actions for which the user enters values: their fields, and the request that the values amount to. */

import { isJson, LIMITS } from '../../server/dashboard-backend/protocol.js';
import {
  type FunctionDetail,
  type JobDetail,
  type NumericDefault,
  PRIORITIES,
  type QueueDefaults,
} from '../../server/dashboard-backend/view-types.js';
import { labelOf, roughly, roughSize } from '../../shared/base/text/phrases.js';
import { parseMs, showMs } from '../../shared/base/time/durations.js';
import { retriesOfFunction, retriesText } from '../../shared/base/time/retry-sentences.js';
import { fromPermille, toPermille } from '../../shared/base/time/retry-values.js';
import { decoded, readContent } from '../content.js';
import { localInput, shortId } from '../format.js';
import { functionHref, jobHref } from '../links.js';
import type { Action } from './catalog.js';

export type Values = Readonly<Record<string, string>>;

export interface Field {
  readonly name: string;
  readonly label: string;
  /** A list offers choices. */
  readonly kind: 'text' | 'lines' | 'datetime-local' | readonly string[];
  readonly value: string;
  readonly placeholder?: string;
}

export interface Edit extends Pick<Action, 'label' | 'title' | 'check'> {
  readonly description: string;
  /** Text of the button that applies the change. Default: Save. */
  readonly confirm?: string;
  /** Rejects with a message for the user. */
  fields(): Promise<readonly Field[]>;
  /** Gets only the values that the user has changed. Throws a message for the user if one is invalid. */
  change(values: Values): Required<Pick<Action, 'ask' | 'command'>> & { readonly effect?: string };
}

/** Largest payload that can be edited, bytes. With its escapes, it must fit into one message. */
const PAYLOAD_MAX = 16_384;

export function jobEdits(job: JobDetail): Edit[] {
  const { id, namespace, revision } = job;
  const name = `job ${shortId(id)} of ${labelOf(job)}`;
  const subject = { namespace, job: id, revision };
  const check = jobHref(id, namespace);
  const tooLarge = `The payload is too large to be edited here (${roughSize(PAYLOAD_MAX)}). Use gearmesh jobs update --file.`;
  const update: Edit = {
    label: 'Edit priority or time',
    title: `Change ${name}`,
    description: 'With another priority or time, the job loses its place in the queue.',
    check,
    fields: async () => [
      { name: 'priority', label: 'Priority', kind: PRIORITIES, value: job.priority },
      { name: 'at', label: 'Start not before', kind: 'datetime-local', value: localInput(job.dueAt) },
    ],
    change(values) {
      const priority = PRIORITIES.find((one) => one === values.priority);
      const runAt = values.at === undefined ? undefined : Date.parse(values.at);
      if (runAt !== undefined && !(runAt > 0)) throw new Error('Start not before: enter a day and a time.');
      const at = runAt === undefined ? undefined : new Date(runAt).toISOString();
      return {
        ask: { do: 'update', ...subject, priority, runAt },
        command: { name: 'jobs update', args: [id], flags: { priority, at, namespace } },
      };
    },
  };
  const payload: Edit = {
    label: 'Edit payload',
    title: `Edit the payload of ${name}`,
    description: `The next attempt gets the new payload.${job.checkpoint ? ' The checkpoint will be deleted.' : ''}`,
    check,
    async fields() {
      if (job.payload.bytes > PAYLOAD_MAX) throw new Error(tooLarge);
      const { text, isHex } = decoded(await (await readContent(job, { do: 'payload' })).arrayBuffer());
      // A text area would silently drop each carriage return.
      if (isHex || /[\r\0]/.test(text))
        throw new Error('The payload is not plain text with line feeds. Use gearmesh jobs update --file.');
      return [{ name: 'text', label: 'Payload', kind: 'lines', value: text }];
    },
    change({ text = '' }) {
      const ask = { do: 'update-payload', ...subject, text } as const;
      if (
        new Blob([text]).size > PAYLOAD_MAX ||
        new Blob([JSON.stringify({ ask })]).size > LIMITS.messageBytes - 100
      )
        throw new Error(tooLarge);
      if (/json/.test(job.payload.contentType) && !isJson(text))
        throw new Error(`Payload: enter valid JSON, because its type is ${job.payload.contentType}.`);
      return { ask, command: { name: 'jobs update', args: [id], flags: { file: 'payload.txt', namespace } } };
    },
  };
  const [noun, label] = job.journal.messages.length > 0 ? ['message', 'Message'] : ['signal', 'Signal'];
  const signal: Edit = {
    label: `Send ${noun}`,
    confirm: 'Send',
    title: `Send a ${noun} to ${name}`,
    description: `The job continues with this value. A ${noun} cannot be changed or withdrawn.`,
    check,
    fields: async () => [
      { name: 'chosen', label, kind: ['', ...job.journal.signals], value: '' },
      { name: 'text', label: 'Value as JSON', kind: 'lines', value: '' },
    ],
    change({ chosen, text = '' }) {
      if (chosen === undefined) throw new Error(`${label}: choose one.`);
      if (text !== '' && !(isJson(text) && new Blob([JSON.stringify(text)]).size <= PAYLOAD_MAX))
        throw new Error(`Value: enter valid JSON of up to ${roughSize(PAYLOAD_MAX)}, or nothing.`);
      return {
        ask: { do: 'signal', namespace, job: id, name: chosen, text },
        command: {
          name: job.journal.messages.includes(chosen) ? 'jobs send' : 'jobs signal',
          args: [id, chosen, text].filter(Boolean),
          flags: { namespace },
        },
      };
    },
  };
  return job.edits.map((edit) => ({ update, 'update-payload': payload, signal })[edit]);
}

/** How the values of a default are written. `parse` returns undefined for other text. */
interface Notation {
  readonly expected: string;
  readonly parse: (text: string) => number | undefined;
  readonly show: (value: number) => string;
}

function within(min: number, max: number, value: number | undefined): number | undefined {
  return value !== undefined && value >= min && value <= max ? value : undefined;
}

const ATTEMPTS: Notation = {
  expected: 'a whole number from 1 to 10000',
  parse: (text) => (/^\d+$/.test(text) ? within(1, 10_000, Number(text)) : undefined),
  show: String,
};

const time = (minMs: number): Notation => ({
  expected: `a whole number with a unit, from ${showMs(minMs)} to 365d, for example 30s, 5m, 2h or 7d`,
  parse: (text) => (/\D$/.test(text) ? within(minMs, 365 * 86_400_000, parseMs(text)) : undefined),
  show: showMs,
});

const permille = (min: number, max: number): Notation => ({
  expected: `a number from ${min} to ${max}`,
  parse: (text) => within(toPermille(min), toPermille(max), toPermille(Number(text))),
  show: (value) => String(fromPermille(value)),
});

/** The defaults of a function, with their flags of `gearmesh queues defaults`. */
export const DEFAULTS: readonly (Notation & { name: NumericDefault; label: string; flag: string })[] = [
  { name: 'maxAttempts', label: 'Attempts', flag: 'attempts', ...ATTEMPTS },
  { name: 'runTimeoutMs', label: 'Run timeout', flag: 'run-timeout', ...time(1) },
  { name: 'initialBackoffMs', label: 'First backoff', flag: 'backoff', ...time(1) },
  { name: 'maxBackoffMs', label: 'Longest backoff', flag: 'backoff-max', ...time(1) },
  {
    name: 'multiplierPermille',
    label: 'Backoff multiplier',
    flag: 'backoff-multiplier',
    ...permille(1, 1_000),
  },
  { name: 'jitterPermille', label: 'Backoff jitter', flag: 'backoff-jitter', ...permille(0, 1) },
  { name: 'retentionMs', label: 'Keep ended jobs', flag: 'keep', ...time(0) },
  { name: 'failedRetentionMs', label: 'Keep failed jobs', flag: 'keep-failed', ...time(0) },
];

/** A default in force, as text: for both kinds of jobs if they differ. '' if it is unknown or not set. */
export function inForceText(name: NumericDefault, own: QueueDefaults, cluster: QueueDefaults): string {
  const { show } = DEFAULTS.find((one) => one.name === name)!;
  const { definitions, others } = retriesOfFunction(own, cluster);
  const [ofDefinitions, ofOthers] = [definitions, others].map((retry) => {
    const values: QueueDefaults = { [name]: own[name] ?? cluster[name], ...retry };
    return values[name] === undefined ? '' : show(values[name]);
  });
  if (ofDefinitions === ofOthers) return ofOthers!;
  return `${ofDefinitions} for ${own.isDeclared ? 'background jobs' : 'definitions'}, else ${ofOthers || 'as in the cluster'}`;
}

/** Sentences with the attempts and the sum of their backoffs. */
export function retrySpan(own: QueueDefaults, cluster: QueueDefaults): string {
  return retriesText(own, cluster, roughly).join(' ');
}

export function defaultsEdits(fn: FunctionDetail): Edit[] {
  const { namespace, defaults } = fn;
  const { own, declared, cluster } = defaults;
  /** The defaults in force after a change. Null removes a value, and a declared one then applies again. */
  const changed = (before: QueueDefaults, name: NumericDefault, value: number | null): QueueDefaults => {
    const isDeclared = value === null || (name === 'maxAttempts' && declared.atMostOnce);
    const { retryForMs, atMostOnce } = name !== 'maxAttempts' ? before : isDeclared ? declared : {};
    return { ...before, [name]: isDeclared ? declared[name] : value, retryForMs, atMostOnce };
  };
  return defaults.actions.map((action) => ({
    label: 'Edit defaults',
    title: `Change the defaults of ${labelOf(fn)}`,
    description:
      'A default applies wherever a submission has set no value, also to jobs that already wait. An empty field shows the value that applies without the default.',
    check: functionHref(fn),
    fields: async () =>
      DEFAULTS.map(({ name, label, show }) => ({
        name,
        label,
        kind: 'text',
        value: own[name] === undefined ? '' : show(own[name]),
        placeholder: inForceText(name, changed(own, name, null), cluster),
      })),
    change(values) {
      const changes: { [Name in NumericDefault]?: number | null } = {};
      const flags: Record<string, string> = {};
      let next = own;
      for (const { name, label, flag, expected, parse, show } of DEFAULTS) {
        const text = values[name]?.trim();
        if (text === undefined) continue;
        const value = text === '' ? null : parse(text);
        if (value === undefined) throw new Error(`${label}: enter ${expected}.`);
        changes[name] = value;
        next = changed(next, name, value);
        flags[flag] = value === null ? 'none' : show(value);
      }
      if ((next.initialBackoffMs ?? 0) > (next.maxBackoffMs ?? Number.POSITIVE_INFINITY))
        throw new Error('Longest backoff: enter at least the first backoff.');
      return {
        ask: { do: action, namespace, function: fn.function, ...changes },
        command: { name: 'queues defaults', args: [fn.function], flags: { ...flags, namespace } },
        effect: retrySpan(next, cluster),
      };
    },
  }));
}
