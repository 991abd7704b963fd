/** Commands of Ganeti that are not there (yet), and why: they are known by name, and fail with the reason. */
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
