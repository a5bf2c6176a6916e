/** Start of the unique key that the imports of release 0.8.0 gave to a job without one. */
export const IMPORT_KEY_PREFIX = 'gearmesh-import:';
