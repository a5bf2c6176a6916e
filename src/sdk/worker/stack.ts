/** Writes the stack of a failed attempt. The cluster stores equal stacks once, so the text omits what varies between equal failures. */
import { cutText } from '../../shared/common/cut-text.js';
import { describe, property, text } from './values.js';

/** Size limit for the messages of errors and progress, bytes. */
export const TEXT_BYTES_MAX = 4_096;
const STACK_BYTES_MAX = 16 << 10;
const FIELD_BYTES_MAX = 255;
/** Number of errors in one stack. */
const ERRORS_MAX = 50;
/** Number of errors that are shown of an AggregateError. */
const MEMBERS_MAX = 10;
/** Fields that locate a failure. Other fields are omitted, because they may contain credentials or whole requests. */
const FIELDS = [
  'code',
  'reason',
  'syscall',
  'hostname',
  'host',
  'address',
  'port',
  'path',
  'status',
  'statusCode',
];
/** The frame of the SDK that calls the handler, and all frames below it. */
const SDK_FRAMES = /^ +at [\w. ]*#runGearmesh(Job|Batch) .*(\n +at .*)*\n?/gm;
/** These frames depend on what else the process was doing. */
const EVENT_LOOP_FRAMES = /^ +at .*\bnode:internal\/(process\/task_queues|timers):.*\n?/gm;

/**
 * Returns the frames of a thrown value and its causes; '' if there are none. Never throws. `code` and `message` are reported
 * separately. The text repeats the message only if that exceeds its limit.
 */
export function stackOf(thrown: unknown, code: string, message: string): string {
  const isLong = Buffer.byteLength(message) > TEXT_BYTES_MAX;
  const parts = isLong ? [cutText(message, STACK_BYTES_MAX)] : [];
  if (isErrorLike(thrown)) {
    const name = classOf(thrown);
    const fields = fieldsOf(thrown, (value) => value !== code && !message.includes(value));
    const isNew = fields !== '' || (name !== code && name !== 'Error');
    parts.push(isNew ? name + fields : '', framesOf(thrown));
    addCauses(thrown, parts, new Set([thrown]));
  }
  return cutText(parts.filter((part) => part !== '').join('\n'), STACK_BYTES_MAX);
}

function addCauses(error: object, parts: string[], seen: Set<unknown>): void {
  const { members, count } = membersOf(error);
  for (const [index, member] of members.entries()) add(`Error ${index + 1} of ${count}`, member, parts, seen);
  const cause = property(error, 'cause');
  if (cause !== undefined) add('Caused by', cause, parts, seen);
}

function add(label: string, error: unknown, parts: string[], seen: Set<unknown>): void {
  if (!isErrorLike(error)) parts.push(`${label}: ${cutText(describe(error), TEXT_BYTES_MAX)}`);
  else if (seen.has(error)) parts.push(`${label}: [${classOf(error)} shown above]`);
  else if (seen.size >= ERRORS_MAX) parts.push(`${label}: [further errors cut]`);
  else {
    seen.add(error);
    const message = cutText(text(property(error, 'message')), TEXT_BYTES_MAX);
    parts.push(`${label}: ${classOf(error)}${message && `: ${message}`}${fieldsOf(error)}`, framesOf(error));
    addCauses(error, parts, seen);
  }
}

/** `instanceof` would miss errors of another realm, and errors that were copied to plain objects. */
function isErrorLike(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  return typeof property(value, 'message') === 'string' || typeof property(value, 'stack') === 'string';
}

/** Many subclasses of Error do not set `name`. */
function classOf(error: object): string {
  const name = text(property(error, 'name'));
  const type = name === 'Error' ? text(property(property(error, 'constructor') as object, 'name')) : name;
  return cutText(type, FIELD_BYTES_MAX) || 'Error';
}

function fieldsOf(error: object, isShown = (_value: string): boolean => true): string {
  const fields = FIELDS.flatMap((name) => {
    const value = property(error, name);
    if ((typeof value !== 'string' && typeof value !== 'number') || !isShown(String(value))) return [];
    return `${name}: ${cutText(String(value), FIELD_BYTES_MAX)}`;
  });
  return fields.length === 0 ? '' : ` (${fields.join(', ')})`;
}

function membersOf(error: object): { members: unknown[]; count: number } {
  try {
    const { errors } = error as AggregateError;
    if (Array.isArray(errors)) {
      const count = Number(errors.length);
      return { members: Array.from({ length: Math.min(count, MEMBERS_MAX) }, (_, i) => errors[i]), count };
    }
  } catch {
    // The list cannot be read.
  }
  return { members: [], count: 0 };
}

/** Returns `stack` without its head. A stack in another format than that of V8 is returned whole. */
function framesOf(error: object): string {
  const stack = text(property(error, 'stack'));
  const message = text(property(error, 'message'));
  const at = stack.indexOf(message);
  // A message of several lines can itself contain frames.
  const rest = at >= 0 && message.includes('\n') ? stack.slice(at + message.length) : stack;
  const first = rest.search(/^ +at /m);
  const isOnlyHead = at >= 0 && !rest.includes('\n');
  const frames = first >= 0 ? rest.slice(first) : isOnlyHead ? '' : stack;
  return cutText(frames, STACK_BYTES_MAX).replace(SDK_FRAMES, '').replace(EVENT_LOOP_FRAMES, '').trimEnd();
}
