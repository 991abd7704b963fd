/**
 * All subjects. A subject defines the default list columns and the job success messages for one area, such as
 * backups. Every command loads them, so their files must import no other runtime code.
 */

import { backup } from './backup.ts';
import { cluster } from './cluster.ts';
import { device } from './device.ts';
import { disk } from './disk.ts';
import { firewall } from './firewall.ts';
import { image } from './image.ts';
import { instance } from './instance.ts';
import { network } from './network.ts';
import { node } from './node.ts';
import { project } from './project.ts';
import { site } from './site.ts';
import { snapshot } from './snapshot.ts';
import type { Subject } from './subject.ts';

const subjects = [
  backup,
  cluster,
  device,
  disk,
  firewall,
  image,
  instance,
  network,
  node,
  project,
  site,
  snapshot,
] as const;

type KeyOfAny<T> = T extends unknown ? keyof T : never;

export type ListResource = KeyOfAny<(typeof subjects)[number]['columns']>;

export const default_columns: Readonly<Record<ListResource, readonly string[]>> = Object.assign(
  {},
  ...subjects.map((subject) => subject.columns),
);

export const outcomes: Subject['outcomes'] = Object.assign(
  {},
  ...subjects.map((subject) => subject.outcomes),
);
