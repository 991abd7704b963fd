/** Ganeti's programs, by what follows `gnt-` in their names. */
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
