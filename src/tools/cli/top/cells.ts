/** Measures and fits text in the cells of a terminal. All functions expect text without control characters. */

const GRAPHEMES = new Intl.Segmenter();
/** Emoji, and the East Asian scripts and forms that take two cells. */
const WIDE =
  /\p{Emoji_Presentation}|\ufe0f|[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}]/u;
const BARS = '▁▂▃▄▅▆▇█';

/** Returns the longest start of the text that fits into `most` cells, and its width. */
function head(text: string, most: number): { text: string; width: number } {
  let width = 0;
  for (const { segment, index } of GRAPHEMES.segment(text)) {
    const next = width + (WIDE.test(segment) ? 2 : 1);
    if (next > most) return { text: text.slice(0, index), width };
    width = next;
  }
  return { text, width };
}

/** Pads or cuts a text to exactly `width` cells, at least 1. */
export function toWidth(text: string, width: number): string {
  const whole = head(text, width);
  if (whole.text === text) return text + ' '.repeat(width - whole.width);
  return toWidth(`${head(text, width - 1).text}…`, width);
}

/** Breaks `text + tail` into at most `most` lines, if possible at spaces, and never within the tail. The last line may be too wide. */
export function wrapped(text: string, tail: string, width: number, most: number): string[] {
  const both = text + tail;
  const { length } = head(both, width).text;
  if (length === both.length || most === 1) return [both];
  const space = both.lastIndexOf(' ', Math.min(length, text.length));
  const at = space > length / 2 ? space : Math.min(length, text.length);
  const rest = text.slice(at).trimStart();
  const next = rest === '' ? [`  ${tail.trimStart()}`] : wrapped(`  ${rest}`, tail, width, most - 1);
  return [both.slice(0, at), ...next];
}

/** Draws values in at most `width` cells. A cell shows the largest of its values, or a space if all are gaps (null). */
export function sparkline(values: readonly (number | null)[], width: number): string {
  const known = values.map((value) => value ?? -1);
  const top = Math.max(...known);
  const cells = Math.min(width, known.length);
  const startOf = (cell: number): number => Math.floor((cell * known.length) / cells);
  return Array.from({ length: cells }, (_, cell) => {
    const value = Math.max(...known.slice(startOf(cell), startOf(cell + 1)));
    return value < 0 ? ' ' : BARS[value === 0 ? 0 : Math.ceil((value / top) * (BARS.length - 1))];
  }).join('');
}
