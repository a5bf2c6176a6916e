/** What `gearmesh apply` has made for each set, so that a later apply removes nothing else. */
import { count, type Format, list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';

export interface SetUp {
  readonly name: string;
  /** Increases with each change, also from a removed set to a new one of that name. */
  readonly version: number;
  /** Names of the things that the set owns. Only their writer knows their meaning. */
  readonly items: readonly string[];
}

export const SET_UP: Format<SetUp> = record({ name: text, version: count, items: list(text) });

export const SET_UPS_MAX = 200;
