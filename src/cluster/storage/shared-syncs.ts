/**
 * Returns a function like `sync` that runs one sync of a path at a time. All calls during a sync share the next one, because the
 * running one may have missed their changes. They also share its failure, after which another sync proves nothing.
 */
export function sharedSyncs(sync: (path: string) => Promise<void>): (path: string) => Promise<void> {
  const busy = new Map<string, { readonly running: Promise<void>; next?: Promise<void> }>();
  const shared = (path: string): Promise<void> => {
    const syncs = busy.get(path);
    if (syncs === undefined) {
      const running = sync(path).finally(() => busy.delete(path));
      busy.set(path, { running });
      return running;
    }
    syncs.next ??= syncs.running.then(() => shared(path));
    return syncs.next;
  };
  return shared;
}
