/** Characters that can move the cursor of a terminal, begin a line, or change the direction of the text. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/** Replaces control characters by escape sequences as in JSON. The result is one line. */
export function printable(text: string): string {
  return text.replace(CONTROLS, escaped);
}

/** As `printable`, but keeps line feeds and tabs. */
export function printableLines(text: string): string {
  return text.replace(/[^\n\t]+/g, printable);
}

/** Returns JSON that contains only printable ASCII characters, so that a conversion between code pages cannot change it. */
export function asciiJson(value: object): string {
  return JSON.stringify(value).replace(/[^ -~]/g, escaped);
}
