/** The parts of a release's data format that its recording must contain. */
interface Format {
  /** Numbers of the log commands, ascending. */
  readonly commands: readonly number[];
  /** Kinds of snapshot pages: the part of a page's key before the first `/`. */
  readonly pages: readonly string[];
}

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i);

const FIRST_PAGES = 'meta nodes dedupe ended functions labels sessions jobs schedules schedule-payload blob';
const SECOND_PAGES = `${FIRST_PAGES} blobs tokens grants enforced audit audit-end keys cohorts zones schedule-totals`;

export const FORMATS: Readonly<Record<string, Format>> = {
  '0.1.0': { commands: [...range(1, 24), ...range(26, 30)], pages: FIRST_PAGES.split(' ') },
  '0.2.0': {
    commands: [...range(1, 24), ...range(26, 33), 42, 43, 48, 49, 50, 55, 56],
    pages: SECOND_PAGES.split(' '),
  },
  '0.3.0': {
    commands: [...range(1, 24), ...range(26, 33), ...range(42, 51), ...range(55, 62), ...range(64, 69)],
    pages: `${SECOND_PAGES} groups predecessors windows`.split(' '),
  },
  '0.4.0': {
    commands: [
      ...range(1, 24),
      ...range(26, 33),
      ...range(42, 51),
      ...range(55, 62),
      ...range(64, 73),
      76,
      ...range(81, 84),
    ],
    pages: `${SECOND_PAGES} groups predecessors windows limits`.split(' '),
  },
  '0.5.0': {
    commands: [
      ...range(1, 24),
      ...range(26, 33),
      ...range(42, 51),
      ...range(55, 62),
      ...range(64, 73),
      76,
      ...range(81, 89),
    ],
    pages: `${SECOND_PAGES} groups predecessors windows limits guests`.split(' '),
  },
  '0.6.0': {
    commands: [
      ...range(1, 24),
      ...range(26, 33),
      ...range(42, 51),
      ...range(55, 62),
      ...range(64, 73),
      76,
      ...range(81, 89),
      100,
      105,
    ],
    pages: `${SECOND_PAGES} groups predecessors windows limits guests`.split(' '),
  },
  '0.7.0': {
    commands: [
      ...range(1, 24),
      ...range(26, 33),
      ...range(42, 51),
      ...range(55, 62),
      ...range(64, 73),
      76,
      ...range(81, 89),
      100,
      ...range(105, 107),
    ],
    pages: `${SECOND_PAGES} groups predecessors windows limits guests`.split(' '),
  },
  '0.8.0': {
    commands: [
      ...range(1, 24),
      ...range(26, 33),
      ...range(42, 51),
      ...range(55, 62),
      ...range(64, 73),
      76,
      ...range(81, 89),
      100,
      ...range(105, 112),
    ],
    pages: `${SECOND_PAGES} groups predecessors windows limits guests`.split(' '),
  },
};
