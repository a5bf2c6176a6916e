/** What the importers produce from the files of cron and supervisord. */

export interface Place {
  readonly file: string;
  /** Counted from 1. */
  readonly line: number;
}

/** A value in the agent's file. Keys with the value undefined are left out. */
export type Value = string | number | boolean | readonly Value[] | Values;
export type Values = { readonly [key: string]: Value | undefined };

/** A function or a program for the agent's file. */
export interface Entry {
  readonly section: 'functions' | 'programs';
  readonly name: string;
  readonly values: Values;
  readonly place: Place;
  /** Origin of those keys of `values` that have a line of their own. */
  readonly places?: Readonly<Record<string, Place | undefined>>;
}

/** A line that cannot be carried over. The message names the cause and, if there is one, the remedy. */
export class Rejection extends Error {
  /** `place`: absent for the line that is being read. */
  constructor(
    message: string,
    readonly place?: Place,
  ) {
    super(message);
  }
}

/** Messages about lines, each as `FILE:LINE: TEXT`. */
export class Findings {
  /** Number of commands, programs and lines that were left out. */
  rejected = 0;
  readonly #all: { readonly place: Place; readonly text: string }[] = [];

  /** Records a difference in behaviour, or a setting without an equivalent. */
  note(place: Place, text: string): void {
    this.#all.push({ place, text });
  }

  reject(place: Place, reason: string): void {
    this.rejected++;
    this.note(place, `not imported: ${reason}`);
  }

  /** Returns the result of `action`, or undefined after it has recorded a Rejection. */
  attempt<T>(place: Place, action: () => T): T | undefined {
    try {
      return action();
    } catch (error) {
      if (!(error instanceof Rejection)) throw error;
      this.reject(error.place ?? place, error.message);
      return undefined;
    }
  }

  /** In the order of the files and their lines, without repetitions. */
  get lines(): string[] {
    const files = [...new Set(this.#all.map(({ place }) => place.file))];
    const sorted = this.#all.toSorted(
      ({ place: a }, { place: b }) => files.indexOf(a.file) - files.indexOf(b.file) || a.line - b.line,
    );
    return [...new Set(sorted.map(({ place, text }) => `${place.file}:${place.line}: ${text}`))];
  }
}
