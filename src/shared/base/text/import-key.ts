/** Start of the unique key that `gearmesh jobs import` and `gearmesh submit --lines` give to a job without one. */
export const IMPORT_KEY_PREFIX = 'gearmesh-import:';
