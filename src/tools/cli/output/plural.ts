/** Formats a number with the matching form of the words after it: "1 job", "2 jobs". */
export function counted(count: number, singular: string, plural = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}
