import { createContext } from 'preact';
import { useContext, useLayoutEffect, useState } from 'preact/hooks';
import type { Failure, Welcome } from '../server/dashboard-backend/protocol.js';
import type { Query, ViewName, Views } from '../server/dashboard-backend/view-types.js';
import { connection } from './connection.js';
import { duration, NONE } from './format.js';

export const WelcomeContext = createContext<Welcome | null>(null);

/** Returns the user and the node. Pages are rendered only after a welcome. */
export function useWelcome(): Welcome {
  return useContext(WelcomeContext)!;
}

/** Has neither `data` nor `error` until the first answer. */
export interface View<Data> {
  readonly data?: Data;
  readonly error?: Failure;
  /** Identifies the query that was answered. */
  readonly query: string;
}

/** Watches a view. After a change of the query, the old content stays until the new one arrives. */
export function useView<Name extends ViewName>(query: Query & { readonly view: Name }): View<Views[Name]> {
  const [view, setView] = useState<View<Views[ViewName]>>({ query: '' });
  const key = JSON.stringify(query);
  useLayoutEffect(() => connection.watch(query, (update) => setView({ ...update, query: key })), [key]);
  return view as View<Views[Name]>;
}

/** Formats the time that has passed since `at`, Unix ms; 0: none. */
export function age(at: number): string {
  return at === 0 ? NONE : duration(connection.now - at);
}
