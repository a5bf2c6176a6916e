export { waitingCallsMax } from './limits.js';
export { PlainApi, type PlainMetrics } from './plain-api.js';
export { sendError } from './responses.js';

let document: Promise<Buffer> | undefined;

/** Resolves with the OpenAPI document. The first call loads its modules, so other nodes spend no time on them. */
export function openApiDocument(): Promise<Buffer> {
  document ??= import('./openapi/document.js').then(({ openApiText }) => Buffer.from(openApiText()));
  return document;
}
