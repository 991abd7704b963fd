/**
 * Lists every resource that can be queried. Each declares its fields, rows and access rules in its own file.
 */

import { cluster_resource } from './cluster-fields.ts';
import { device_pool_resource } from './device-pool-fields.ts';
import { firewall_resource } from './firewall-fields.ts';
import { group_resource } from './group-fields.ts';
import { image_resource } from './image-fields.ts';
import { instance_resource } from './instance-fields.ts';
import { job_resource } from './job-fields.ts';
import { lock_resource } from './lock-fields.ts';
import { filter_resource, network_resource } from './network-fields.ts';
import { node_resource } from './node-fields.ts';
import { os_resource } from './os-fields.ts';
import { disk_resource, export_resource, tag_resource } from './other-fields.ts';
import { project_resource } from './project-fields.ts';
import { extstorage_resource } from './provider-fields.ts';
import { replication_resource } from './replication-fields.ts';
import { schedule_resource } from './schedule-fields.ts';
import { snapshot_resource } from './snapshot-fields.ts';

export const resources = {
  cluster: cluster_resource,
  export: export_resource,
  extstorage: extstorage_resource,
  filter: filter_resource,
  group: group_resource,
  instance: instance_resource,
  job: job_resource,
  lock: lock_resource,
  network: network_resource,
  node: node_resource,
  os: os_resource,
  // The remaining resources do not exist in Ganeti.
  disk: disk_resource,
  snapshot: snapshot_resource,
  image: image_resource,
  firewall: firewall_resource,
  device_pool: device_pool_resource,
  project: project_resource,
  schedule: schedule_resource,
  replication: replication_resource,
  tag: tag_resource,
} as const;

export type QueryKind = keyof typeof resources;
export const query_kinds = Object.keys(resources) as readonly QueryKind[];
