/**
 * All recipes, which are generators of random jobs. Every opcode has a recipe or an exemption. table.test.ts
 * checks that.
 */

import { cluster_recipes } from './cluster.ts';
import { data_recipes } from './data.ts';
import { device_recipes } from './devices.ts';
import { firewall_recipes } from './firewall.ts';
import { instance_recipes } from './instances.ts';
import { pool_recipes } from './pools.ts';
import { project_recipes } from './projects.ts';
import type { Recipe } from './recipe.ts';

/** The recipes that any long run draws from. */
export const general_recipes: readonly Recipe[] = [
  ...data_recipes,
  ...instance_recipes,
  ...cluster_recipes,
  ...firewall_recipes,
  ...project_recipes,
  ...pool_recipes,
];

/** Only the runs with devices draw their recipes (workload/device-jobs.ts). */
export const recipes: readonly Recipe[] = [...general_recipes, ...device_recipes];

const site_opcodes = `REPLICATION_ADD REPLICATION_SET_PARAMS REPLICATION_REMOVE REPLICATION_RUN
  REPLICA_SEND REPLICA_RECEIVE REPLICA_COPY REPLICA_VERIFY REPLICA_HANDOVER REPLICA_PROMOTE
  SITE_SWITCH SITE_PROMOTE SITE_START SITE_RELEASE SITE_REHEARSE`.split(/\s+/);

/** Why an opcode has no recipe. */
export const exemptions: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    site_opcodes.map((name) => [`OP_${name}`, 'It needs a second cluster, and runs in sim/cluster/sites.']),
  ),
  OP_TEST_OS_PARAMS: 'It tests encryption, which simulated hosts only pretend.',
  OP_NODE_REMOVE: 'workload.ts submits it, in the runs in which hosts also join.',
  OP_NODE_FENCE_TEST: 'stalls.ts submits it, in the runs in which hosts have watchdogs.',
  OP_INSTANCE_RECREATE_DISKS: 'odd-jobs.ts submits it. It is refused unless a disk is missing.',
  OP_NODE_GO_DOWN:
    'An agent submits it when its host shuts down, which is one of the faults (shutdown-faults.ts).',
  OP_INSTANCE_REMAKE: 'It is itself a repair, for local disks whose host is lost for good.',
  OP_NODE_ADD: 'It is always refused, because nodes join with a token.',
  OP_CLUSTER_DESTROY: 'It needs a cluster of one node without instances, and ends it.',
  OP_CLUSTER_RENAME: 'The simulated operator confirms a recovery with a fixed cluster name.',
  OP_PROJECT_GRANT: 'It needs a user or a realm, and simulated clusters have neither.',
  OP_INSTANCE_EJECT: 'The simulated hypervisor has no CD-ROM drive.',
  OP_CLUSTER_IMPORT: 'It needs a Ganeti cluster, which is not simulated.',
  OP_INSTANCE_TAKE_OVER: 'It needs a Ganeti cluster, which is not simulated.',
  OP_INSTANCE_RELEASE: 'It hands an instance to a Ganeti cluster, which is not simulated.',
  OP_NODE_MODIFY_STORAGE: 'It acts on physical volumes of LVM, which are not simulated.',
  OP_REPAIR_NODE_STORAGE: 'It acts on physical volumes of LVM, which are not simulated.',
};
