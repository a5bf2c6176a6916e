/** Media type of a result that its worker could not send. The job has succeeded, and the bytes are a sentence with the cause. */
export const INVALID_RESULT_TYPE = 'application/vnd.gearmesh.invalid-result';

/** The message of the error for each reader of such a result. Undefined for any other result. */
export function invalidResultText(jobId: string, contentType: string, bytes: Uint8Array): string | undefined {
  if (contentType !== INVALID_RESULT_TYPE) return undefined;
  return `job ${jobId} has succeeded, but its worker could not send the result: ${new TextDecoder().decode(bytes)}`;
}
