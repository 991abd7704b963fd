const most_named = 8;

/** Lists the first few names, and says how many more there are. */
export function named(objects: readonly { readonly name: string }[]): string {
  const names = objects.map(({ name }) => name).sort();
  const more = names.length > most_named ? ` and ${names.length - most_named} more` : '';
  return `${names.slice(0, most_named).join(', ')}${more}`;
}
