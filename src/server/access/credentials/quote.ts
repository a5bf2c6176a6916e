const LENGTH_MAX = 200;

/** Shows a JSON value from a caller or an issuer in a message: shortened, and with printable ASCII characters only. */
export function quote(value: unknown): string {
  const text = (Array.isArray(value) ? `[${value.map(flat).join(', ')}]` : flat(value)).replace(
    /[^ -~]/g,
    '?',
  );
  return text.length > LENGTH_MAX ? `${text.slice(0, LENGTH_MAX)}...` : text;
}

/** Omits nested values, whose depth could exhaust the stack. */
function flat(value: unknown): string {
  return typeof value === 'object' && value !== null ? '...' : (JSON.stringify(value) ?? '(none)');
}
