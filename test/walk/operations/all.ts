import type { Operation } from '../walk.ts';
import { backups } from './backups.ts';
import { burnin } from './burnin.ts';
import { busy_outage } from './busy-outage.ts';
import { deferred } from './deferred.ts';
import { devices } from './devices.ts';
import { disks } from './disks.ts';
import { exports } from './exports.ts';
import { firewall } from './firewall.ts';
import { instances } from './instances.ts';
import { last_copies } from './last-copies.ts';
import { moves } from './moves.ts';
import { nics } from './nics.ts';
import { nodes } from './nodes.ts';
import { pools } from './pools.ts';
import { power } from './power.ts';
import { projects } from './projects.ts';
import { replicas } from './replicas.ts';
import { replication } from './replication.ts';
import { snapshots } from './snapshots.ts';
import { wrong_clock } from './wrong-clock.ts';

export const operations: readonly Operation[] = [
  ...instances,
  ...power,
  ...disks,
  ...nics,
  ...deferred,
  ...moves,
  ...nodes,
  ...snapshots,
  ...backups,
  wrong_clock,
  ...exports,
  firewall,
  ...projects,
  ...replication,
  ...burnin,
  busy_outage,
  ...replicas,
  ...pools,
  ...last_copies,
  devices,
];
