export { waitingCallsMax } from './limits.js';
export { PlainApi, type PlainMetrics } from './plain-api.js';
export { sendError } from './responses.js';
