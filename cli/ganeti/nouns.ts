/**
 * Ganeti's programs, identified by the word after `gnt-` in their names. The code calls that word the noun.
 */
export const ganeti_nouns = [
  'backup',
  'cluster',
  'debug',
  'filter',
  'group',
  'instance',
  'job',
  'network',
  'node',
  'os',
  'storage',
] as const;
export type GanetiNoun = (typeof ganeti_nouns)[number];
