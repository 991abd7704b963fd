/** Pieces of nftables scripts. A table is written with its family, such as `ip skein_nat`. */

/** It also succeeds if there is no such table. */
export const deleteTable = (table: string): string => `add table ${table}\ndelete table ${table}\n`;

export const replaceTable = (table: string, body: string): string =>
  `${deleteTable(table)}table ${table} {${body}\n}\n`;

/** nft refuses an empty list of elements. */
export const addElements = (table: string, set: string, elements: readonly string[]): string =>
  elements.length === 0 ? '' : `add element ${table} ${set} { ${[...new Set(elements)].join(', ')} }\n`;

export const replaceElements = (table: string, set: string, elements: readonly string[]): string =>
  `flush set ${table} ${set}\n${addElements(table, set, elements)}`;
