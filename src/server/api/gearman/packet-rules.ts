import type { Rule } from './connection-access.js';
import { PACKET_TYPE, type PacketName } from './packets.js';

/** Rule for packet types that are not requests. A caller that passes it gets the error INVALID_COMMAND. */
const NO_REQUEST: Rule = 'connect';

/** Largest body of an open request, bytes. A larger one needs a credential, because the node buffers it. */
const OPEN_BODY_BYTES_MAX = 64;

const RULES: { readonly [name in PacketName]: Rule } = {
  // The PHP extension sends OPTION_REQ when it connects, and hides the text of an error in the answer.
  OPTION_REQ: 'open',
  ECHO_REQ: 'connect',
  SET_CLIENT_ID: 'connect',
  ALL_YOURS: 'connect',
  CANT_DO: 'connect',
  RESET_ABILITIES: 'connect',

  SUBMIT_JOB: 'submit',
  SUBMIT_JOB_BG: 'submit',
  SUBMIT_JOB_HIGH: 'submit',
  SUBMIT_JOB_HIGH_BG: 'submit',
  SUBMIT_JOB_LOW: 'submit',
  SUBMIT_JOB_LOW_BG: 'submit',
  SUBMIT_JOB_EPOCH: 'submit',
  SUBMIT_JOB_SCHED: 'submit',
  SUBMIT_REDUCE_JOB: 'submit',
  SUBMIT_REDUCE_JOB_BACKGROUND: 'submit',
  GET_STATUS: 'readJobs',
  GET_STATUS_UNIQUE: 'readJobs',

  CAN_DO: 'work',
  CAN_DO_TIMEOUT: 'work',
  PRE_SLEEP: 'work',
  GRAB_JOB: 'work',
  GRAB_JOB_UNIQ: 'work',
  GRAB_JOB_ALL: 'work',
  WORK_DATA: 'work',
  WORK_WARNING: 'work',
  WORK_STATUS: 'work',
  WORK_COMPLETE: 'work',
  WORK_FAIL: 'work',
  WORK_EXCEPTION: 'work',

  NOOP: NO_REQUEST,
  JOB_CREATED: NO_REQUEST,
  NO_JOB: NO_REQUEST,
  JOB_ASSIGN: NO_REQUEST,
  JOB_ASSIGN_UNIQ: NO_REQUEST,
  JOB_ASSIGN_ALL: NO_REQUEST,
  ECHO_RES: NO_REQUEST,
  ERROR: NO_REQUEST,
  STATUS_RES: NO_REQUEST,
  STATUS_RES_UNIQUE: NO_REQUEST,
  OPTION_RES: NO_REQUEST,
};

const BY_TYPE: ReadonlyMap<number, Rule> = new Map(
  Object.entries(RULES).map(([name, rule]) => [PACKET_TYPE[name as PacketName], rule]),
);

export function ruleOfPacket(type: number, bodyBytes: number): Rule {
  const rule = BY_TYPE.get(type) ?? NO_REQUEST;
  return rule === 'open' && bodyBytes > OPEN_BODY_BYTES_MAX ? 'connect' : rule;
}
