/** Parts that the calls which read have in common. */
import { Consistency, JobView } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { ReadOptions } from '../../../shared/model/types.js';

/** Returns the fields that every read request has. */
export function toRead(options: ReadOptions): { consistency: Consistency; minRevision: string } {
  return {
    consistency: options.consistency === 'eventual' ? Consistency.EVENTUAL : Consistency.UNSPECIFIED,
    minRevision: options.minRevision ?? '',
  };
}

export function toView(options: { readonly view?: 'basic' | 'full' }): JobView {
  return options.view === 'full' ? JobView.FULL : JobView.BASIC;
}

/** Iterates over the pages of a list. `read` fetches the page with the given token. */
export async function* pages<Page extends { readonly nextPageToken: string }>(
  read: (pageToken: string) => Promise<Page>,
): AsyncGenerator<Page, void, undefined> {
  let pageToken = '';
  do {
    const page = await read(pageToken);
    yield page;
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
}

/** Fetches all pages of a list, and returns their items. */
export async function allItems<Page extends { readonly nextPageToken: string }, Item>(
  read: (pageToken: string) => Promise<Page>,
  itemsOf: (page: Page) => Item[],
): Promise<Item[]> {
  const items: Item[] = [];
  for await (const page of pages(read)) items.push(...itemsOf(page));
  return items;
}
