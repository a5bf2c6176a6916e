import { longestUnit } from '../time/durations.js';

/** A whole number with commas between the thousands. */
export function whole(value: number): string {
  return String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ',');
}

/** For example "1 job is" or "1,200 jobs are". */
export function jobsAre(count: number): string {
  return counted(count, 'job is', 'jobs are');
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${whole(count)} ${count === 1 ? one : many}`;
}

/** Rounds to three digits: to a whole number from 100 on, and to thousandths below 1. */
export function rounded(value: number): number {
  const scale = value >= 100 ? 1 : value >= 10 ? 10 : value >= 1 ? 100 : 1_000;
  return Math.round(value * scale) / scale;
}

/** An approximate duration, in the largest unit of which it has at least two. */
export function roughly(ms: number): string {
  if (ms < 1) return 'less than 1 ms';
  const [unit, size] = longestUnit((size) => ms >= 2 * size, { d: 'days', m: 'min' });
  return `${amount(ms / size)} ${unit}`;
}

/** An approximate size, in the largest binary unit of which it has at least one. */
export function roughSize(bytes: number): string {
  if (bytes < 1_024) return counted(bytes, 'byte');
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${amount(bytes / 1_024 ** power)} ${'KMGT'[power - 1]}iB`;
}

/** Has one decimal below 10. */
function amount(value: number): string {
  return value < 10 ? String(Math.round(value * 10) / 10) : whole(value);
}

/** Cuts a text to at most `length` characters, without splitting a surrogate pair. */
export function cut(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

export function labelOf(name: { readonly namespace: string; readonly function: string }): string {
  return name.namespace === 'default' ? name.function : `${name.function} in ${name.namespace}`;
}
