import { record } from '../encoding/record-format.js';
import { declare } from './declare.js';
import { answer } from './result.js';

/** Requests that each node removes the bytes of deleted jobs from its files. Answer: `value` is the index of the request. */
export const requestErasure = declare({
  number: 111,
  fields: record({}),
  answers: 1,
  apply(state) {
    state.erasure = { index: state.index, wall: state.wall };
    answer(state, { value: state.index });
  },
});
