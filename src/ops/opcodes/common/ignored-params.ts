/**
 * Ganeti parameters that have no effect in Skein, each with the reason. Their default values are accepted, so
 * that existing scripts keep working. Any other value is refused, because it would not have the expected
 * effect.
 */
import { idle } from '../../params.ts';

const no_drbd = 'mirror disks work without DRBD, and for drbd disks Skein sets its own helper';

/** A parameter of instance creation and of disk template conversion. */
export const file_driver = idle('blktap and blktap2 belong to Xen', null, 'loop');

/** The ignored parameters of OP_CLUSTER_SET_PARAMS. Each accepts Ganeti's default. */
export const idle_cluster_params = {
  drbd_helper: idle(no_drbd, null, '', '/bin/true'),
  max_tracked_jobs: idle('Skein does not track job files; use max_running_jobs', null, 25),
  maintain_node_health: idle('an isolated host always stops its own guests', null, false),
  prealloc_wipe_disks: idle('new disks never show earlier data', null, false),
  default_iallocator: idle('placement is built in', null, '', 'hail'),
  default_iallocator_params: idle('placement is built in', null, {}),
  modify_etc_hosts: idle('Skein neither needs nor changes /etc/hosts', null, true, false),
  gluster_storage_dir: idle(
    'Skein mounts Gluster volumes in its run directory',
    null,
    '',
    '/var/run/ganeti/gluster',
  ),
  compression_tools: idle(
    'Skein uses no external compression tools',
    null,
    [],
    ['gzip', 'gzip-fast', 'gzip-slow'],
  ),
};
