import { getScrollOffset, onContentUpdated, type Theme } from 'vitepress';
import theme from 'vitepress/theme';
import { onMounted } from 'vue';
import { chooseLanguage, showLanguage } from './language.js';
import './style.css';

/** Shows each table that is wider than the page as a list. A style sheet cannot find out whether content fits. */
function fitTables(): void {
  const tables = [...document.querySelectorAll('main table')];
  // The page is shorter during the measurement, so the browser may scroll up.
  const top = scrollY;
  for (const table of tables) table.classList.remove('list');
  const wide = tables.filter((table) => table.scrollWidth > table.clientWidth);
  for (const table of wide) table.classList.add('list');
  scrollTo({ top });
}

/** On the first page, VitePress scrolls to the anchor before the tables and tabs above it have their final heights. */
function returnToAnchor(): void {
  const target = document.querySelector(':target');
  if (target !== null) scrollBy(0, target.getBoundingClientRect().top - getScrollOffset());
}

export default {
  extends: theme,
  setup() {
    if (import.meta.env.SSR) return;
    onContentUpdated(showLanguage);
    onContentUpdated(fitTables);
    // VitePress scrolls in the next frame, so this must come after it.
    onMounted(() => document.fonts.ready.then(() => requestAnimationFrame(returnToAnchor)));
    addEventListener('change', chooseLanguage);
    document.fonts.addEventListener('loadingdone', fitTables);
    // A phone changes its height during scrolling.
    let width = innerWidth;
    addEventListener('resize', () => {
      if (innerWidth !== width) fitTables();
      width = innerWidth;
    });
  },
} satisfies Theme;
