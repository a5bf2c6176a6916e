/** Returns `: did you mean …?` with the most similar known name; '' if each name needs more than `editsMax` edits. */
export function suggestion(wrong: string, known: readonly string[], editsMax = 3): string {
  let best = '';
  let bestDistance = editsMax + 1;
  for (const candidate of known) {
    const distance = editDistance(wrong, candidate, bestDistance);
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best === '' ? '' : `: did you mean ${best}?`;
}

/** Returns the Levenshtein distance, at most `max`. */
function editDistance(a: string, b: string, max: number): number {
  if (Math.abs(a.length - b.length) >= max) return max;
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(change, row[j]! + 1, next[j - 1]! + 1));
    }
    row = next;
  }
  return Math.min(row[b.length]!, max);
}
