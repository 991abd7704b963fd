/**
 * The HTML entities to decode in the remote API's error messages. The API escapes its messages for HTML, as
 * Ganeti's does.
 */
const entities: Readonly<Record<string, string>> = {
  '&amp;': '&',
  '&lt;': '<',
  '&gt;': '>',
  '&quot;': '"',
  '&#x27;': "'",
};

export const unescapeHtml = (text: string): string =>
  text.replace(/&[#\w]+;/g, (entity) => entities[entity] ?? entity);
