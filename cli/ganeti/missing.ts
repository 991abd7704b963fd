/** Commands of Ganeti that are not there (yet), and why: they are known by name, and fail with the reason. */
import type { GanetiNoun } from './nouns.ts';

type Reasons = Readonly<Record<string, readonly [why: string, next: string]>>;

export const missing: Readonly<Record<GanetiNoun, Reasons>> = {
  cluster: {},
  node: {
    'list-drbd': ['there is no DRBD: disks of template mirror have no minors', 'gnt-instance info NAME'],
  },
  group: {},
  instance: {},
  backup: {},
  debug: {
    metad: ['there is no such daemon', 'skein status'],
    wconfd: ['there is no such daemon', 'skein raft status'],
  },
  filter: {},
  job: {},
  network: {},
  os: {},
  storage: {},
};
