/**
 * Feature levels let hosts with two different releases form one cluster during a rolling upgrade. A Raft log
 * entry must have the same effect on every node. Therefore all nodes refuse a feature until the cluster's
 * `feature_level` has reached the level that introduced it. The level is raised when all nodes support the
 * higher one, and an agent that does not support it can no longer take part. The level can be lowered once
 * the state uses no feature of the higher level.
 *
 * Commands and tables declare their own levels. A new field that affects how commands are applied needs a row
 * in `since`, and a rule in the `blocksDowngrade` or `forgetAbove` of its subject's commands.ts.
 */

import { templateOf } from './disk-templates.ts';
import { hypervisorTraits } from './hypervisors/index.ts';
import type { Cluster, Instance } from './model.ts';
import { namesRates } from './networks/nic-rates.ts';
import { refuse } from './store/refused.ts';

export interface KnownLevels {
  readonly oldest: number;
  readonly newest: number;
}

/** The levels that are assumed for an agent that does not report which levels it supports. */
export const first_level: KnownLevels = { oldest: 1, newest: 1 };

/** The feature levels that this release supports. */
export const known_levels: KnownLevels = { oldest: 1, newest: 7 };

/**
 * The feature level that introduced each field or behavior that is not covered by the level of a command or a
 * table.
 */
const since = {
  'a detached disk': 2,
  'a forthcoming instance': 2,
  'a custom API certificate': 2,
  'an underscore in an instance name': 3,
  'a link-local IPv6 gateway': 3,
  'converting a running instance': 3,
  'a disk with its own parameters': 3,
  'a state disk': 3,
  'a sparse mesh': 3,
  'adaptive timing': 3,
  'a lease renewal without a report': 3,
  'a packed list of locks': 3,
  'the former names of an instance': 4,
  'the description of an instance': 4,
  'the original UUID of an instance': 4,
  'a snapshot that is known to be of one instant': 4,
  'the format of an alert target': 4,
  'a kept replica': 4,
  'a second ISO': 4,
  'an exemption from a quota': 4,
  'more than 12 kB of user data or 4 kB of SSH keys': 4,
  'binary user data': 4,
  'the network settings of cloud-init': 4,
  'moving local snapshots': 4,
  'syncing a stopped instance': 4,
  'filtering the traffic of a NIC': 4,
  'a network with filters, DHCP, an MTU or an overlay': 4,
  'a burn-in': 5,
  'a rule with an ICMP type': 5,
  'a backup schedule of a project': 5,
  'a limit on the backups of a project': 5,
  'starting or removing an instance whose host is dead': 5,
  'the order of snapshots': 5,
  'a private network without a default route': 5,
  'an expiry for the points of removed instances': 5,
  'the removal of a replicated instance': 5,
  'the comparison of standbys': 5,
  'a standby or a restore beyond a quota': 5,
  'a NIC whose security group is missing': 5,
  'continuing a transfer between sites': 5,
  'steps that try new settings': 5,
  'the start checks of standbys': 5,
  'a shutdown that ends with a boot': 5,
  'the skipped steps of one-time codes': 5,
  'a user name in any alphabet': 5,
  'a reinstalled host in its former place': 5,
  'a failover to a replica that is out of sync': 5,
  'new disk space without a resync': 6,
  'a snapshot of a removed disk': 6,
  'the machine of a node': 6,
  'a removal that waits for a dead host': 6,
  'a VM generation ID': 6,
  'a mapping of storage pools': 6,
  'granting a storage pool to a project': 6,
  'backup format 2': 6,
  'a move that goes back': 6,
  'ending a post-copy before its target': 6,
  'balancing by load': 6,
  'downloading an image by name': 6,
  'the repair of partial failures': 6,
  'the reason of a failed job': 6,
  'mirroring the local disks of a running instance': 6,
  'the former disks of an instance': 7,
  'the former UUIDs of an image': 7,
  'an unsettled move between clusters': 7,
  'a proof that a copy exists': 7,
  'reserved places for repair jobs': 7,
  'stopping a guest on an offline node': 7,
  'the protection of replicas that differ': 7,
  'matching disks by their identity': 7,
  'reading images on another node': 7,
  'the mark of a doubtful copy': 7,
  'the protection of the copies on a node that leaves': 7,
  'a replica that is set aside': 7,
  'a resync from an open file': 7,
  'resuming the first boot of a guest': 7,
  'leaving a host that has lost its storage': 7,
  'a failover to a released replica': 7,
  'a failure that outlasts a replacement': 7,
  'a migration to a node without a replica': 7,
  'the record of a machine': 7,
  'the identity of a BMC': 7,
  'adding Secure Boot certificates': 7,
  'passing a device through': 7,
  'a removal that outlasts a reboot': 7,
};

type Feature = keyof typeof since;

/** Thrown if the state belongs to a cluster whose feature level this release does not support. */
export class UnknownLevel extends Error {
  /** This code lets callers distinguish the error from a damaged snapshot or state image. */
  readonly code = 'unknown-level';
  constructor(level: number, { oldest, newest }: KnownLevels) {
    const known = oldest === newest ? `${newest}` : `${oldest} to ${newest}`;
    const cure =
      level > newest ? 'install a newer version on this host' : 'reinstall the previous version on this host';
    super(`the cluster is at feature level ${level}, but this version supports ${known}; ${cure}`);
    this.name = 'UnknownLevel';
  }
}

/** @throws UnknownLevel if this release does not support the feature level */
export function needKnownLevel(level: number | undefined, known: KnownLevels = known_levels): void {
  if (level !== undefined && (level > known.newest || level < known.oldest))
    throw new UnknownLevel(level, known);
}

/** Refuses a feature that the cluster's level does not have yet. */
export function checkLevel(feature: Feature, level: number): void {
  requireLevel(feature, since[feature], level);
}

/** Refuses `what` if the cluster's level is below the one that it needs. */
export function requireLevel(what: string, needed: number, level: number): void {
  if (needed <= level) return;
  refuse(
    'invalid',
    `${what} needs feature level ${needed}, but the cluster is at level ${level}; run skein cluster upgrade`,
  );
}

/** Refuses a cluster that has a disk template enabled which its feature level does not have. */
export function checkTemplateLevels(
  cluster: Pick<Cluster, 'enabled_disk_templates' | 'feature_level'>,
): void {
  for (const template of cluster.enabled_disk_templates) {
    const { level } = templateOf(template);
    if (level > cluster.feature_level)
      refuse(
        'invalid',
        `disk template ${template} needs feature level ${level}, not ${cluster.feature_level}`,
      );
  }
}

type Requirement = readonly [what: string, level: number];

export function hypervisorRequirements({ hypervisor, hvparams }: HypervisorUse): readonly Requirement[] {
  const { level = 1, params = {} } = hypervisorTraits(hypervisor) ?? {};
  const names = Object.keys(hvparams).filter((name) => Object.hasOwn(params, name));
  return [
    [`hypervisor ${hypervisor}`, level],
    ...names.map((name): Requirement => [`hypervisor parameter ${name}`, params[name]?.level ?? 1]),
    ...names.flatMap((name): Requirement[] => {
      const needed = params[name]?.choice_levels?.get(hvparams[name]!);
      return needed === undefined ? [] : [[`hypervisor parameter ${name}=${hvparams[name]}`, needed]];
    }),
  ];
}

type HypervisorUse = Pick<Instance, 'hypervisor' | 'hvparams'>;

/** The enabled hypervisors, and every set of hypervisor parameters that instances inherit. */
export function hypervisorUses(
  cluster: Pick<Cluster, 'enabled_hypervisors' | 'hvparams' | 'os_hvp'>,
): readonly HypervisorUse[] {
  const layers = [cluster.hvparams, ...Object.values(cluster.os_hvp)];
  return cluster.enabled_hypervisors.flatMap((hypervisor) =>
    layers.map((layer) => ({ hypervisor, hvparams: layer[hypervisor] ?? {} })),
  );
}

/** Refuses hypervisors and hypervisor parameters that the feature level does not have. */
export function checkHypervisorLevels(uses: readonly HypervisorUse[], level: number): void {
  for (const [what, needed] of uses.flatMap(hypervisorRequirements)) requireLevel(what, needed, level);
}

/** Refuses rate limits among these sets of NIC parameters if the feature level does not have them. */
export function checkRateLevel(sets: readonly { readonly nicparams: object }[], level: number): void {
  if (sets.some(({ nicparams }) => namesRates(nicparams))) requireLevel('a rate limit of a NIC', 3, level);
}

/** Whether a cluster at this level has the feature. For a command, use `levelHasCommand`. */
export function levelHas(level: number, feature: Feature): boolean {
  return since[feature] <= level;
}

/**
 * From this level on, guests send their flushes to the disk gate, the process that replicates mirrored
 * writes. An older release's gate would never answer them.
 */
export const mirror_flushes_level = 5;
/** From this level on, the discards of a mirrored disk are replicated where QEMU passes them on. */
export const mirror_discards_level = 6;
