import type { DefaultTheme } from 'vitepress';

/** Options of the search. VitePress sends the functions to the browser as text, so they cannot use names from outside. */
export const SEARCH: DefaultTheme.LocalSearchOptions = {
  detailedView: true,
  miniSearch: {
    options: {
      // Drops the filler words of a question, and lets a plural match its singular.
      processTerm: (term) => {
        const word = term.toLowerCase();
        const isFiller = /^(an?|the|s|i|my|how|do|does|can|is|are|to|of|in|on|for|what)$/.test(word);
        return isFiller ? null : word.replace(/(?<=\w\w[^s])s$/, '');
      },
    },
    searchOptions: {
      // A short word is one letter away from many others.
      fuzzy: (term) => (term.length > 5 ? 0.2 : false),
      // A guide answers most questions better than the many short sections of the reference and the internals.
      boostDocument: (id: string) => (/\/internals\//.test(id) ? 0.3 : /\/reference\//.test(id) ? 0.5 : 1),
    },
  },
};
