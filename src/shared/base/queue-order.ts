/**
 * Order of queues in all lists: by namespace, then by function. Returns true if the first queue comes before the second.
 */
export function isQueueBefore(
  namespace: string,
  fn: string,
  otherNamespace: string,
  otherFn: string,
): boolean {
  return namespace === otherNamespace ? fn < otherFn : namespace < otherNamespace;
}
