import { isoTime } from '../../shared/base/time/date-time.js';

/** A period in wall ms, including both ends. */
export interface Window {
  readonly from: number;
  readonly until: number;
}

/** Joins the windows that touch each other, and drops empty ones. The result is sorted. */
export function merged(all: readonly Window[]): Window[] {
  const windows: Window[] = [];
  for (const { from, until } of all.filter((one) => one.from <= one.until).sort((a, b) => a.from - b.from)) {
    const before = from <= (windows.at(-1)?.until ?? -2) + 1 ? windows.pop() : undefined;
    windows.push({ from: before?.from ?? from, until: Math.max(until, before?.until ?? 0) });
  }
  return windows;
}

/** Returns the times of `all` that are in none of `others`. */
export function without(all: readonly Window[], others: readonly Window[]): Window[] {
  const cut = (rest: Window[], other: Window): Window[] =>
    merged(
      rest.flatMap(({ from, until }) => [
        { from, until: Math.min(until, other.from - 1) },
        { from: Math.max(from, other.until + 1), until },
      ]),
    );
  return others.reduce(cut, merged(all));
}

export function windowText({ from, until }: Window): string {
  return from === until ? `${isoTime(from)}` : `any time from ${isoTime(from)} to ${isoTime(until)}`;
}
