import type { DefaultTheme } from 'vitepress';
import { sections } from './sections.js';

/**
 * Options of the search. VitePress sends the functions to the browser as text, so they cannot use names from outside.
 *
 * Besides words, the index has whole names such as `--run-timeout`, as terms that begin with `===`. A query that is such a name
 * finds its explanation first.
 */
export const SEARCH: DefaultTheme.LocalSearchOptions = {
  detailedView: true,
  miniSearch: {
    _splitIntoSections: sections,
    options: {
      tokenize: (text, field) => {
        const names = (field === 'title' && text.match(/(?<=<code>)[^<]+/g)) || [];
        // Users also write a member without its class, or with the variable that the guides use.
        const forms = names.flatMap((name) => [
          name,
          name.replace(/^[A-Z]\w*\./, ''),
          name.replace(/^(Job)?Context\./, 'ctx.').replace(/^Steps\./, 'step.'),
        ]);
        // A plain word, such as "retry", asks for a guide.
        const terms = [...new Set(forms)]
          .filter((name) => !/^[a-z]+$/.test(name))
          .map((name) => `===${name}`);
        return [...terms, ...(names[0] ?? text).split(/[^\p{L}\p{N}]+/u)];
      },
      processTerm: (term) => {
        const word = term.toLowerCase();
        // Only its capital letters distinguish a name without separators from a word.
        if (term.startsWith('=')) return /^===[a-z]+$/.test(word) ? term : word;
        // Drops the filler words of a question, and lets a plural match its singular.
        const isFiller = /^(an?|the|s|i|my|how|do|does|can|is|are|to|of|in|on|for|what)$/.test(word);
        return isFiller ? null : word.replace(/(?<=\w\w)ies$/, 'y').replace(/(?<=\w\w[^s])s$/, '');
      },
    },
    searchOptions: {
      tokenize: (query) => [`===${query.trim()}`, ...query.split(/[^\p{L}\p{N}]+/u)],
      boost: { title: 4, text: 2, titles: 1 },
      prefix: (term) => !term.startsWith('='),
      // A short word is one letter away from many others.
      fuzzy: (term) => (term.length > 5 && !term.startsWith('=') ? 0.2 : false),
      // A word with this many corrections cannot become a name.
      maxFuzzy: 2,
      boostDocument: (id: string, term, stored) => {
        // The generated pages define the names that others mention. The fields of gRPC concern fewer users than those of an SDK.
        if (term.startsWith('=')) {
          if (/\/errors\./.test(id)) return 27_000;
          if (/\/(cli|configuration|metrics|log-events|agent-file|sdk-\w+)\./.test(id)) return 9000;
          return /\/api\./.test(id) ? 3000 : 1000;
        }
        // A guide answers most questions better than the rows and the many short sections of the reference and the internals.
        if (/#.*:/.test(id)) return 0.1;
        if (/\/internals\//.test(id)) return 0.3;
        if (/\/reference\//.test(id)) return 0.5;
        // The title of a guide names the subject of the whole page.
        return (stored!.titles as string[]).length === 0 ? 1.5 : 1;
      },
    },
  },
};
