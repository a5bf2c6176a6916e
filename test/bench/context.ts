import type { Options } from './options.js';
import type { Report } from './report.js';

/** Input of a workload: the command line, and the report to which the workload adds its figures. */
export interface Context {
  readonly report: Report;
  readonly options: Options;
}
