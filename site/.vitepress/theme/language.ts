/** One choice of language for all tabs of all pages. VitePress switches only the block whose tab was clicked. */

const KEY = 'gearmesh-language';

/** Shows the chosen language in each block that has it. */
export function showLanguage(): void {
  const language = localStorage.getItem(KEY);
  for (const group of document.querySelectorAll('.vp-code-group')) {
    const tabs = [...group.querySelectorAll('input')];
    const chosen = tabs.findIndex((tab) => tab.nextElementSibling!.textContent === language);
    if (chosen < 0) continue;
    // A click on the tab would scroll to it.
    tabs[chosen]!.checked = true;
    for (const [at, block] of group.querySelectorAll('.blocks > div').entries())
      block.classList.toggle('active', at === chosen);
  }
}

/** Makes the language of a clicked tab the chosen one. */
export function chooseLanguage({ target }: Event): void {
  if (!(target instanceof HTMLInputElement) || !target.matches('.vp-code-group input')) return;
  const label = target.nextElementSibling!;
  const { top } = label.getBoundingClientRect();
  localStorage.setItem(KEY, label.textContent!);
  showLanguage();
  // The blocks above have changed their heights, and the tab must stay under the pointer.
  scrollBy(0, label.getBoundingClientRect().top - top);
}
