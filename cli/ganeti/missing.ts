/**
 * The Ganeti commands that Skein does not support. They are still recognized, and fail with a reason and an
 * alternative.
 */
import type { GanetiNoun } from './nouns.ts';

type Reasons = Readonly<Record<string, readonly [why: string, next: string]>>;

export const missing: Readonly<Record<GanetiNoun, Reasons>> = {
  cluster: {},
  node: {
    'list-drbd': [
      'Skein shows the minor numbers of DRBD disks with their instance',
      'gnt-instance info NAME',
    ],
  },
  group: {},
  instance: {},
  backup: {},
  debug: {
    metad: ['Skein does not have this daemon', 'skein status'],
    wconfd: ['Skein does not have this daemon', 'skein raft status'],
  },
  filter: {},
  job: {},
  network: {},
  os: {},
  storage: {},
};
