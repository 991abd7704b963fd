/** The schemas of nodes and node groups, as they appear in commands. */

import * as z from 'zod';
import { groupIPolicy } from '../cluster/cluster-schemas.ts';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';

export const allocPolicy = z.enum(['preferred', 'last_resort', 'unallocable']);

export const group_fields = {
  name: is.name,
  alloc_policy: allocPolicy,
  ndparams: is.params,
  diskparams: is.paramsByName,
  ipolicy: groupIPolicy,
};

/** A new node group, as it appears in the command `group-add`. */
export const newGroup = z.strictObject({
  uuid: is.id,
  tags: is.tags,
  ...group_fields,
  ...is.static_state,
  /** Only the parts that differ from the cluster's policy. */
  ipolicy: z.exactOptional(groupIPolicy),
  /** The networks that its nodes are connected to, by uuid, each with `mode`, `link` and `vlan`. */
  networks: z.exactOptional(is.paramsByName),
});

export const nodeGroup = newGroup.extend(is.item);

export const addresses = z.array(z.string().min(1).max(512)).max(32);
export const nodeHealth = z.enum(['member', 'lost', 'fenced', 'returning']);

export const powerOffState = z.enum(['begun', 'done', 'failed']);

export const hookNames = z.array(is.name).max(limits.hooks);

/** CPU models or flags. Their characters are restricted because they become part of QEMU's command line. */
const cpuWords = z.array(z.string().regex(/^[\w.-]{1,64}$/)).max(512);

/** The CPUs that a node can give guests under one accelerator (hypervisors/common-cpu.ts). */
export const cpuSupport = z.strictObject({
  accel: z.enum(['kvm', 'tcg']),
  /** The host's CPU vendor; '' under emulation. */
  vendor: z.string().max(64),
  /** QEMU's versioned names, the best model first. */
  models: cpuWords,
  /** Flags that can be added to any of the models. */
  flags: cpuWords,
});

/**
 * A restricted text for a BMC setting. Release 0.3.0 passes it to fence agents, in which arbitrary text could
 * inject options.
 */
const plainWord = (pattern: RegExp, expected: string) =>
  z.string().max(255).regex(pattern, `expected ${expected}`);

/** How to reach the management controller of a node's host. */
export const bmc = z.strictObject({
  protocol: z.enum(['ipmi', 'redfish']),
  host: plainWord(/^[0-9a-z:][0-9a-z.:-]*$/, 'a host name or an IP address'),
  /**
   * The address to which `host` resolved when it was set. A failover must not depend on DNS, or follow a
   * changed DNS record to another machine.
   */
  ip: is.ip,
  port: z.int().min(1).max(65_535),
  user: plainWord(/^[!#-~]([ -~]*[!#-~])?$/, 'printable ASCII characters'),
  /** The password in encrypted form. */
  password: is.text,
  /** IPMI: the cipher suite. */
  cipher: z.exactOptional(z.int().min(1).max(17)),
  /** Redfish: the path of the computer system. */
  system: z.exactOptional(plainWord(/^\/[\w.~:+%/-]+$/, 'a path such as /redfish/v1/Systems/1')),
  /**
   * For Redfish, the SHA-256 of the only certificate that is trusted. Without it, the host's CAs are trusted.
   */
  fingerprint: z.exactOptional(plainWord(/^[0-9a-f]{64}$/, 'a SHA-256 fingerprint')),
  /**
   * What the BMC reports of its machine, if the administrator has accepted that it differs from what the host
   * reports (feature level 7).
   */
  accepted_identity: z.exactOptional(z.string().max(255)),
});

/** The serial numbers of a host and its board, from its firmware. */
export const serials = z.array(z.string().max(128)).max(4);

/** The machine that a host runs on, and the boot of its kernel. */
export const machine = z.strictObject({
  /** The hardware ID from the machine's firmware, or '' if it has none. */
  id: z.string().max(64),
  boot_id: z.string().min(1).max(128),
});

/**
 * A successful watchdog test. After the host's supervisor process (the keeper) stopped feeding the watchdog,
 * the host ran for another `lived_ms`, was reset, and came back in a later boot.
 */
export const watchdogTest = z.strictObject({
  identity: is.text,
  timeout_ms: is.count,
  /** The number of the boot in which the watchdog reset the host. */
  boot: is.count,
  lived_ms: is.count,
});

/** The device that resets a host whose keeper hangs. */
export const watchdog = z.strictObject({
  /** The name that the watchdog's driver reports, or '' if the watchdog is no longer in use. */
  identity: is.text,
  /**
   * The watchdog's timeout. Within one boot it can only increase, because a keeper with the longer timeout
   * may still be running.
   */
  timeout_ms: is.count,
  boot: is.count,
  /** The reason why the watchdog may not reset a host that hangs completely, or '' if it is reliable. */
  time_only: is.text,
  /** The last successful test. Undefined until the watchdog has been seen to reset the host. */
  test: z.exactOptional(watchdogTest),
});

export const returns = z.enum(['drained', 'undrained']);

/**
 * A manual fence confirmation: the host is off and will not come back with its guests. It is valid for this
 * boot only.
 */
export const word = z.strictObject({
  boot: is.count,
  /** Who confirmed it. */
  by: is.name,
  time: is.time,
  /** The operator's explanation of how they know that the host is off. It may be ''. */
  text: is.text,
});

export const nodeCondition = z.enum(['suspect', 'repaired', 'heard']);

/**
 * A leader's remark on a node, in addition to its health. The condition `heard` (reachable again) ends the
 * other two. Notes are only informational, and no decision depends on them.
 */
export const nodeNote = z.strictObject({ uuid: is.id, condition: nodeCondition, reason: is.text });

/** The changes that ballooning has made to the memory sizes of guests. `name` is that of the instance. */
export const balloonChanges = z
  .array(z.strictObject({ name: is.text, from_mib: is.count, to_mib: is.count, why: is.text }))
  .max(limits.balloon_changes);

export const node = z.strictObject({
  ...is.item,
  tags: is.tags,
  name: is.hostName,
  /** Its member number in the Raft group, which is never reused. */
  member: is.ordinal,
  peer_id: is.id,
  /**
   * The ID of the agent's run that requested the join. Only that run gets the same reply if it repeats the
   * request. The cluster's first node does not have this.
   */
  joined_in: z.exactOptional(is.id),
  /** The multiaddrs at which the other agents connect to the node. */
  addresses,
  primary_ip: is.ip,
  secondary_ip: is.ip,
  /** The uuid of its node group. */
  group: is.id,
  offline: z.boolean(),
  drained: z.boolean(),
  master_candidate: z.boolean(),
  master_capable: z.boolean(),
  vm_capable: z.boolean(),
  ndparams: is.params,
  ...is.static_state,
  /**
   * The power state after the last out-of-band command, as Ganeti records it. It does not count as proof for
   * fencing. Undefined means that the node is on.
   */
  powered: z.exactOptional(z.boolean()),
  /** The last time that a leader powered it off automatically. */
  power_off: z.exactOptional(
    z.strictObject({
      boot: is.count,
      time: is.time,
      /** The number of power-off attempts in this boot. */
      tries: is.ordinal,
      /**
       * `begun`: no outcome has been recorded. `done`: the script succeeded; only the power status proves
       * that the host is off.
       */
      state: powerOffState,
      reason: is.text,
      /** The outcome of the attempt as text, or '' while the state is `begun`. */
      result: is.text,
    }),
  ),
  /** The fence confirmation for this boot, if there is one. */
  word: z.exactOptional(word),
  /**
   * Set during an orderly shutdown of the host: the state in which the node comes back. Until then it takes
   * no instances.
   */
  returns: z.exactOptional(returns),
  /**
   * The phase of a planned shutdown, which is only set together with `returns`. `stopping` means that the
   * host is shutting down its guests, and `leaving` that it may be switched off now.
   */
  shutdown: z.exactOptional(z.enum(['stopping', 'leaving'])),
  /**
   * Set if the node is back after a planned shutdown, and its instances should be moved back to it once it
   * has been stable.
   */
  awaits_instances: z.exactOptional(z.literal(true)),
  /**
   * The node's last return from a planned shutdown. The next start of each listed instance is expected, and
   * raises no alert.
   */
  planned_restart: z.exactOptional(
    z.strictObject({ time: is.time, first_job: is.count, instances: z.array(is.id) }),
  ),
  /**
   * Set while the node is degraded: the host reports a fault, or the leader has found its clock rate to be
   * wrong.
   */
  ailing: z.exactOptional(
    z.strictObject({
      since: is.time,
      text: is.text,
      /** The fraction by which its clock is faster than the others; negative if it is slower. */
      clock_off: z.exactOptional(z.number()),
    }),
  ),
  /**
   * The last {@link nodeNote} about the node, and how often it has been noted as `suspect` and as `repaired`.
   */
  noted: z.exactOptional(
    z.strictObject({
      condition: nodeCondition,
      reason: is.text,
      time: is.time,
      suspect_count: is.count,
      repaired_count: is.count,
    }),
  ),
  /** The last changes that automatic ballooning made on this node. Every node turns them into events. */
  ballooned: z.exactOptional(z.strictObject({ serial: is.count, time: is.time, changes: balloonChanges })),
  /** The operations for which it has hook scripts, such as `instance-add-pre`. */
  hooks: z.exactOptional(hookNames),
  /**
   * The CPUs that the node last reported, with one entry for each accelerator. The accelerator that new
   * guests use comes first.
   */
  cpu_support: z.exactOptional(z.array(cpuSupport).max(2)),
  watchdog: z.exactOptional(watchdog),
  /**
   * The ID of the last period in which high availability was suspended (disarmed), until the node reports
   * that it is armed again. While this is set, missing heartbeats do not prove that its guests have stopped.
   */
  disarmed: z.exactOptional(is.id),
  /**
   * The private half of the cluster's `secrets_key`, encrypted with this node's key. Absent until the node is
   * given it.
   */
  secrets_key: z.exactOptional(is.text),
  /**
   * The highest boot number (the count of its restarts) with which the node was seen. Its permission to run
   * an instance is valid for one boot.
   */
  boot: is.count,
  /** The machine on which that boot runs. It is recorded from feature level 6 on. */
  machine: z.exactOptional(machine),
  /**
   * The node's management controller (feature level 6). If it is set, it is used instead of the node
   * parameter `oob_program`.
   */
  bmc: z.exactOptional(bmc),
  /** They are compared with those that the BMC reports (feature level 7). */
  serials: z.exactOptional(serials),
  health: nodeHealth,
  health_since: is.time,
  health_reason: is.text,
});

/** Settings that a node has from the moment it joins. */
export const joinSettings = z.strictObject({
  secondary_ip: z.exactOptional(is.ip),
  ndparams: z.exactOptional(is.params),
  ...is.static_state,
});
