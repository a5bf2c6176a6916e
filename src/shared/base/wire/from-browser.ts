/** A page can change these headers, but cannot remove the first. Programs that collect metrics send neither. */
export function isFromBrowser({
  headers,
}: {
  readonly headers: { readonly 'user-agent'?: string | undefined };
}): boolean {
  return 'accept-language' in headers || headers['user-agent']?.startsWith('Mozilla/') === true;
}
