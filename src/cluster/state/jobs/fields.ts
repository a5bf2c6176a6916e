/*
 * Layout of a job's record: a row of numbers in its page, usually accessed through `JobRecord` (record.ts). A row has two parts.
 * The first part has the fields that every job needs; there may be millions of jobs with nothing else. The second part has the
 * fields of jobs that were started, delayed or ended, or that have their own run timeout or retention. A page has no second parts
 * until one of its jobs needs them.
 *
 * The prefix of a column tells where it is: U_ for words and F_ for numbers of the first part, L_ for node-local numbers of the
 * first part, M_ for numbers of the second part.
 */

export const JOBS_PER_PAGE = 256;

// First part. Its bytes are accessed through two typed arrays: as words (u32) and as numbers (f64).

/** Replicated words. */
export const U_ID = 0; // 4 words: the bytes of the ULID, little-endian
export const U_DIGEST = 4; // CRC-32 of the submission: see repetition.ts
export const U_OWNER = 5; // id of the function, or FIRST_KEY + id of the key, or FIRST_COHORT + id of the cohort
export const U_FLAGS = 6;
export const U_SEED = 7; // seed of the backoff jitter
export const U_REPLICATED = 8; // end of the replicated columns, like F_REPLICATED and M_REPLICATED

/** Replicated numbers. They start at index 4, because the eight words take the space of four numbers. */
export const F_ORDER = 4; // position in the queue or among the ended jobs, from the counter `State.lastOrder`
export const F_CREATED_WALL = 5;
export const F_CREATED_US = 6;
export const F_REVISION = 7; // log index of the last change that clients can see
export const F_REPLICATED = 8;
/** Node-local numbers: derived on restore, never hashed. */
export const L_PAYLOAD = 8; // handle of the payload
export const L_PREV = 9; // previous job in the job's list: scheduled, waiting, held by a session, or ended
// The next column links to the next job. A waiting job with a key is in no such list: L_PREV is its entry in `Lanes`.
/** Length of the first part in numbers, and in words. */
export const F_FIELDS = 11;
export const U_FIELDS = F_FIELDS * 2;

// Second part. It consists of numbers (f64), which are 0 until they are set.

/** Number of counted attempts, including the running one. */
export const M_ATTEMPT = 0;
/** Digest of the last outcome that a worker reported. */
export const M_OUTCOME = 1;
/** Worker and node of the newest attempt: id in the table of runners; 0: none. */
export const M_RUNNER = 2;
export const M_DATA_COUNT = 3; // number of data chunks that the last attempt sent to watchers
export const M_TOKEN = 4; // token of the live lease; a queued job with a token is reserved
export const M_SESSION = 5; // session that holds the lease
export const M_STARTED_WALL = 6;
export const M_STARTED_US = 7; // start of the lease, then of the attempt
export const M_FINISHED_WALL = 8;
/**
 * End of the backoff of a scheduled job, or end of the run timeout of a running job. Elapsed µs; 0: none. An ended job with `FLAG_MOVED`
 * has its first `order` here.
 */
export const M_DUE_US = 9;
/** Start time of a scheduled job (wall ms), or end of a running job's lease of fixed duration (elapsed µs). 0: none. */
export const M_DUE2 = 10;
export const M_RUN_TIMEOUT = 11; // ms
export const M_RETENTION = 12; // ms, valid if FLAG_RETENTION is set
export const M_LAST_TOKEN = 13; // lease token of the last outcome
export const M_LAST_REVISION = 14; // log index at which that outcome was applied
/** Wall ms at which the job was last queued; 0: at its creation. */
export const M_QUEUED_WALL = 15;
export const M_REPLICATED = 16;
/** Node-local numbers. */
export const M_RESULT = 16; // handle of the result
export const M_FN_PREV = 17; // previous ended job of the same function and state; the next column links to the next one
/**
 * Handle of a queued job in `FunctionState.reserved` or `FunctionState.returned`; 0 for a job in the regular queue. Shares its
 * column with M_FN_PREV, which only ended and blocked jobs use.
 */
export const M_RANKED = 17;
export const M_TIMER = 19; // handle of the timer
export const M_FIELDS = 20;

/** Ranges of U_OWNER. A key identifies its function, and a cohort its function and its key. */
export const FIRST_KEY = 2 ** 29;
export const FIRST_COHORT = 2 ** 30;

/** The two bodies of a job. */
export const PAYLOAD = 0;
export const RESULT = 1;

/** Numbers of the states, in the order of `JOB_STATES`. */
export const SCHEDULED = 0;
export const QUEUED = 1;
export const RUNNING = 2;
export const SUCCEEDED = 3;
export const FAILED = 4;
export const CANCELLED = 5;
export const EXPIRED = 6;

/** Bits of U_FLAGS: three for the state, two for the priority, then one for each flag from FLAG_FOREGROUND on. */
export const FLAG_STATE = 7;
export const FLAG_PRIORITY_SHIFT = 3;
export const FLAG_FOREGROUND = 32;
export const FLAG_CANCEL = 64;
export const FLAG_ACKED = 128;
/** The retry policy is `ENDLESS_RETRY`. */
export const FLAG_ENDLESS = 256;
/** The job has its own retention, M_RETENTION. */
export const FLAG_RETENTION = 512;
/** The limits on ended jobs neither count nor delete this job, because it stopped its key when its turn came. */
export const FLAG_SPARED = 1024;
/** The reserved job was reserved ahead: see `matching/ahead.ts`. Shares its bit with FLAG_SPARED. */
export const FLAG_AHEAD = 1024;
/** The scheduled job waits for the decision of its cohort. It is in `Cohort.blocked`, whose links are those of M_FN_PREV. */
export const FLAG_BLOCKED = 2048;
/** The ended job is stored for its group, its successors or a restore. Neither its retention nor the limits on ended jobs apply. */
export const FLAG_KEPT = 4096;
/** The ended job has changed its list, so it may follow jobs that have ended later. Shares its bit with FLAG_BLOCKED. */
export const FLAG_MOVED = 2048;
/** The 18 bits from this one on hold `optionsDigest` of the submission; 0 for a job from below `SINCE.repetitionComparesOptions`. */
export const OPTIONS_DIGEST_SHIFT = 13;
export const OPTIONS_DIGEST_MAX = 2 ** 18 - 1;
