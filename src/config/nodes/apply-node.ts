/**
 * The commands that change and remove nodes, and record their health. Joining is in apply-join.ts. Nothing
 * here decides whether a node is alive: the leader decides that, and sends the result as a command.
 */

import * as z from 'zod';
import { forgetBackupsOn } from '../backups/lost-targets.ts';
import { applyNodeWord, forgetUnseen } from '../cluster/apply-recover.ts';
import { holding_kinds, holdingsOf } from '../copies/node-holdings.ts';
import { refuseLoss } from '../copies/rule.ts';
import { leaveDevicePools } from '../devices/commands.ts';
import { detachedInTheWay } from '../disks/apply-detached.ts';
import { forgetKeptReplicas } from '../disks/apply-kept.ts';
import { copiesOn } from '../disks/apply-mirror.ts';
import { forgetRemovals } from '../disks/pending-removals.ts';
import * as is from '../field-schemas.ts';
import { recordHealth } from '../ha/apply-failovers.ts';
import { isLostTooOften, withLoss } from '../ha/losses.ts';
import { isPlannedDown } from '../ha/planned-shutdown.ts';
import { meta_key } from '../keys.ts';
import { checkLevel, levelHas } from '../levels.ts';
import type { Node, PowerOff } from '../model.ts';
import { refuseUnreached } from '../networks/apply-network.ts';
import { forgetSnapshotCopies } from '../snapshots/apply-snapshot.ts';
import { leavePools } from '../storage/commands.ts';
import { readerOf } from '../storage/pool-contents.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { checkNodeBallooning } from './apply-ballooning.ts';
import { endShutdown } from './apply-shutdown.ts';
import { hasOtherCandidate, poolIsShort } from './candidates.ts';
import * as schemas from './node-schemas.ts';

const roles = ['offline', 'drained', 'master_candidate'] as const;

export const node_commands = {
  /**
   * Changes a node's settings. `offline`, `drained` and `master_candidate` are mutually exclusive, so setting
   * one clears the others. A node that returns to service becomes a master candidate again if the cluster has
   * too few.
   */
  'node-set': command({
    level: 1,
    fields: {
      uuid: is.id,
      changes: z.strictObject({
        offline: z.exactOptional(z.boolean()),
        drained: z.exactOptional(z.boolean()),
        master_candidate: z.exactOptional(z.boolean()),
        master_capable: z.exactOptional(z.boolean()),
        vm_capable: z.exactOptional(z.boolean()),
        ndparams: z.exactOptional(is.params),
        ...is.static_state,
        secondary_ip: z.exactOptional(is.ip),
        primary_ip: z.exactOptional(is.ip),
        addresses: z.exactOptional(schemas.addresses),
        group: z.exactOptional(is.id),
        powered: z.exactOptional(z.boolean()),
        secrets_key: z.exactOptional(is.text),
        /** Null clears the mark of a planned shutdown, because the host is not shutting down or is back. */
        returns: z.exactOptional(z.nullable(schemas.returns)),
      }),
    },
    apply(draft, command): void {
      const { returns: had, shutdown, awaits_instances, losses, ...before } = draft.node(command.uuid);
      const { returns = had, ...changes } = command.changes;
      const raised = roles.filter((role) => changes[role] === true);
      if (raised.length > 1) refuse('invalid', `${raised.join(' and ')} cannot be set at the same time`);

      if (changes.ndparams) checkNodeBallooning(changes.ndparams, draft.cluster().feature_level);

      let after: Node = { ...before, ...changes };
      for (const role of roles) {
        if (raised.length === 1 && role !== raised[0]) after = { ...after, [role]: false };
      }
      if (!after.master_capable) {
        if (changes.master_candidate === true)
          refuse('invalid', `node ${before.name} cannot be master candidate: it is not master_capable`);
        after = { ...after, master_candidate: false };
      }
      const broughtBack = (before.offline || before.drained) && !after.offline && !after.drained;
      if (
        broughtBack &&
        after.master_capable &&
        changes.master_candidate === undefined &&
        poolIsShort(draft)
      ) {
        after = { ...after, master_candidate: true };
      }

      // Undraining a node explicitly overrides its planned shutdown, so the shutdown marks are then dropped.
      if (returns != null && changes.drained !== false)
        after = { ...after, returns, ...(shutdown && { shutdown }) };
      if (awaits_instances && !after.drained) after = { ...after, awaits_instances };
      if (losses !== undefined && !broughtBack) after = { ...after, losses };

      if (!after.vm_capable) refuseIfItOwns(draft, before, 'must stay vm_capable');
      if (after.group !== before.group) {
        const group = draft.group(after.group);
        for (const instance of draft.find('instances', `owner ${before.uuid}`))
          refuseUnreached(draft, instance, group);
      }
      if (after.primary_ip !== before.primary_ip) {
        for (const node of draft.values('nodes')) {
          if (node.uuid !== before.uuid && node.primary_ip === after.primary_ip) {
            refuse('exists', `the address ${after.primary_ip} is already used by node ${node.name}`);
          }
        }
      }
      if (before.master_candidate && !after.master_candidate) refuseIfLastCandidate(draft, before);
      draft.put('nodes', before.uuid, touched(after, command.time));
    },
  }),
  /** Everything else refers to a node by its UUID, so only the node itself changes. */
  'node-rename': command({
    level: 5,
    fields: { uuid: is.id, name: is.hostName },
    apply(draft, { uuid, name, time }): void {
      const node = draft.node(uuid);
      for (const other of draft.values('nodes'))
        if (other.uuid !== uuid && (other.name === name || other.uuid === name))
          refuse('exists', `node ${name} already exists`);
      draft.put('nodes', uuid, touched({ ...node, name }, time));
    },
  }),
  /**
   * Removes a node. It is refused while the node owns an instance, or has the only copy of something that
   * is not among the kinds in `give_up`. The node's member number is never reused.
   */
  'node-remove': command({
    level: 1,
    fields: {
      uuid: is.id,
      give_up: z.exactOptional(z.array(z.enum(holding_kinds)).max(holding_kinds.length)),
    },
    apply(draft, command): void {
      const { feature_level } = draft.cluster();
      const feature = 'the protection of the copies on a node that leaves';
      if (command.give_up) checkLevel(feature, feature_level);
      const node = draft.node(command.uuid);
      refuseIfItOwns(draft, node, 'cannot be removed');
      if (draft.count('nodes') === 1) {
        refuse(
          'in-use',
          `node ${node.name} cannot be removed: it is the last one; use skein cluster destroy`,
        );
      }
      if (node.master_candidate) refuseIfLastCandidate(draft, node);
      if (levelHas(feature_level, feature)) {
        const state = { ...readerOf(draft), find: draft.find.bind(draft) };
        for (const { loss } of holdingsOf(state, node, command.give_up ?? [])) refuseLoss(loss);
        forgetBackupsOn(draft, node.uuid);
      }
      forgetSnapshotCopies(draft, node);
      forgetKeptReplicas(draft, node, command.time);
      forgetUnseen(draft, node.uuid);
      forgetRemovals(draft, node.uuid);
      leavePools(draft, node.uuid, null, command.time);
      leaveDevicePools(draft, node.uuid, null, command.time);
      draft.delete('nodes', node.uuid);
    },
  }),
  /**
   * Records a higher boot number (the node's count of its restarts) that was seen in a lease renewal. The
   * node then counts as powered on, and a fence confirmation or a planned shutdown from the earlier boot
   * ends. A lower or equal number changes nothing, except that the hardware (`machine`) of the current boot
   * is recorded if it is not known yet. Returns the recorded boot number.
   */
  'node-boot': command({
    level: 1,
    fields: { uuid: is.id, boot: is.count, machine: z.exactOptional(schemas.machine) },
    apply(draft, command): number {
      const node = draft.node(command.uuid);
      const { machine } = command;
      if (machine) checkLevel('the machine of a node', draft.cluster().feature_level);
      // The node's configuration has not changed, so its serial number is not raised.
      if (machine && command.boot === node.boot && !node.machine)
        draft.put('nodes', node.uuid, { ...node, machine });
      if (command.boot <= node.boot) return node.boot;
      const { powered: _, word: __, machine: former, bmc, ...rest } = node;
      // If the node has moved to another machine, its BMC is dropped. The old machine's BMC would report the
      // node as off while it runs.
      const has_moved = Boolean(former?.id && machine?.id && former.id !== machine.id);
      const booted = {
        ...rest,
        boot: command.boot,
        ...(machine && { machine }),
        ...(bmc && !has_moved && { bmc }),
      };
      const is_back =
        isPlannedDown(node) && levelHas(draft.cluster().feature_level, 'a shutdown that ends with a boot');
      draft.put(
        'nodes',
        node.uuid,
        touched(is_back ? endShutdown(draft, booted, command.time) : booted, command.time),
      );
      return command.boot;
    },
  }),
  /**
   * Gives the node a new Raft member number if its current one is `if_member`. This is needed when the node
   * has lost the record of its vote and must rejoin. The old number is never reused, so messages with it are
   * ignored. Returns the new number.
   */
  'node-renew': command({
    level: 1,
    fields: { uuid: is.id, if_member: is.count },
    apply(draft, command): number {
      const node = draft.node(command.uuid);
      if (node.member !== command.if_member) {
        refuse('stale', `node ${node.name} is member ${node.member}: expected ${command.if_member}`);
      }
      const meta = draft.meta();
      draft.put('meta', meta_key, { ...meta, next_member: meta.next_member + 1 });
      draft.put('nodes', node.uuid, touched({ ...node, member: meta.next_member }, command.time));
      return meta.next_member;
    },
  }),
  /**
   * Records a node's health. `health_since` is only updated if the health changes, not if only the reason
   * does. A fenced node is also recorded as powered off.
   */
  'node-health': command({
    level: 1,
    fields: {
      uuid: is.id,
      health: schemas.nodeHealth,
      reason: is.text,
      if_boot: is.count,
      /** The time of the last heartbeat, for the history of failures. It is given from feature level 3 on. */
      last_heartbeat: z.exactOptional(is.time),
    },
    apply(draft, command): void {
      const node = draft.node(command.uuid);
      if (node.boot !== command.if_boot) {
        refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${command.if_boot}`);
      }
      if (node.health === command.health && node.health_reason === command.reason) return;
      if (node.health !== command.health) {
        const change = { time: command.time, kind: command.health, text: command.reason };
        recordHealth(draft, node, change, command.last_heartbeat ?? null);
      }
      const since = node.health === command.health ? node.health_since : command.time;
      const after = {
        ...(isAway(command) && !isAway(node) ? lostOnceMore(draft, node, command.time) : node),
        health: command.health,
        health_since: since,
        health_reason: command.reason,
        ...(command.health === 'fenced' ? { powered: false } : {}),
      };
      draft.put('nodes', node.uuid, touched(after, command.time));
    },
  }),
  /**
   * Records an automatic power-off. The state `begun` means that the leader is about to power off an
   * unreachable node, and `text` says why. It is refused if a power-off has already succeeded in this boot.
   * The states `done` and `failed` record the outcome of the attempt.
   */
  'node-power-off': command({
    level: 1,
    fields: { uuid: is.id, if_boot: is.count, state: schemas.powerOffState, text: is.text },
    apply(draft, command): void {
      const { time, if_boot, state, text } = command;
      const node = draft.node(command.uuid);
      if (node.boot !== if_boot)
        refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${if_boot}`);
      const last = node.power_off?.boot === if_boot ? node.power_off : undefined;
      const tries = last?.tries ?? 0;
      if (state === 'begun' && last?.state === 'done')
        refuse('exists', `node ${node.name} has already been powered off in boot ${if_boot}`);
      if (state !== 'begun' && last?.state !== 'begun')
        refuse('stale', `no power-off of node ${node.name} is in progress`);
      const power_off: PowerOff =
        state === 'begun'
          ? { boot: if_boot, time, tries: tries + 1, state, reason: text, result: '' }
          : { ...last!, state, result: text };
      draft.put('nodes', node.uuid, touched({ ...node, power_off }, time));
    },
  }),
  /**
   * Marks the node as degraded for the reason `text`, or as healthy if that is ''. A new reason keeps
   * `since`.
   */
  'node-ailing': command({
    level: 1,
    fields: { uuid: is.id, text: is.text, clock_off: z.exactOptional(z.number()) },
    apply(draft, { uuid, text, time, clock_off }): void {
      const { ailing, ...rest } = draft.node(uuid);
      if ((ailing?.text ?? '') === text) return;
      const clock = clock_off === undefined ? {} : { clock_off };
      const after =
        text === '' ? rest : { ...rest, ailing: { since: ailing?.since ?? time, text, ...clock } };
      draft.put('nodes', uuid, touched(after, time));
    },
  }),
  /**
   * Records the leader's informational remarks on nodes, such as that one is suspected to have failed. A
   * remark that is outdated or repeated is ignored. The node's configuration does not change, so its serial
   * number is not raised.
   */
  'nodes-noted': command({
    level: 2,
    fields: { notes: z.array(schemas.nodeNote) },
    apply(draft, { notes, time }): void {
      for (const { uuid, condition, reason } of notes) {
        const node = draft.get('nodes', uuid);
        if (!node || node.noted?.condition === condition || isAway(node) !== (condition === 'repaired'))
          continue;
        const suspect_count = (node.noted?.suspect_count ?? 0) + Number(condition === 'suspect');
        const repaired_count = (node.noted?.repaired_count ?? 0) + Number(condition === 'repaired');
        draft.put('nodes', uuid, {
          ...node,
          noted: { condition, reason, time, suspect_count, repaired_count },
        });
      }
    },
  }),
  /**
   * Records an operator's confirmation that a node is powered off. With `vouch`, the confirmation is valid
   * for the boot that `vouch` names. Without it, the confirmation comes from `cluster recover --off`, and is
   * for a node that has not been seen since the recovery. A later confirmation replaces an earlier one.
   */
  'node-word': command({
    level: 1,
    fields: {
      uuid: is.id,
      vouch: z.exactOptional(z.strictObject({ boot: is.count, by: is.name, text: is.text })),
    },
    apply(draft, { uuid, vouch, time }): void {
      if (vouch === undefined) {
        applyNodeWord(draft, uuid);
        return;
      }
      const node = draft.node(uuid);
      if (node.boot !== vouch.boot)
        refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${vouch.boot}`);
      draft.put('nodes', uuid, touched({ ...node, word: { ...vouch, time } }, time));
    },
  }),
  /**
   * Drops a fence confirmation, because the node sent a heartbeat in that boot. Does nothing if there is
   * none.
   */
  'node-word-drop': command({
    level: 1,
    fields: { uuid: is.id, boot: is.count },
    apply(draft, { uuid, boot, time }): void {
      const { word, ...rest } = draft.node(uuid);
      if (word?.boot !== boot) return;
      draft.put('nodes', uuid, touched(rest, time));
    },
  }),
  /** Records the operations for which the node has hook scripts. */
  'node-hooks': command({
    level: 1,
    fields: { uuid: is.id, hooks: schemas.hookNames },
    apply(draft, { uuid, hooks, time }): void {
      const { hooks: _before, ...node } = draft.node(uuid);
      draft.put('nodes', uuid, touched(hooks.length === 0 ? node : { ...node, hooks }, time));
    },
  }),
  /**
   * Records the CPU models that the node can run. The node's configuration does not change, so its serial
   * number is not raised.
   */
  'node-cpus': command({
    level: 3,
    fields: { uuid: is.id, cpu_support: z.array(schemas.cpuSupport).max(2) },
    apply(draft, { uuid, cpu_support }): void {
      draft.put('nodes', uuid, { ...draft.node(uuid), cpu_support });
    },
  }),
};

const isAway = ({ health }: Pick<Node, 'health'>) => health === 'lost' || health === 'fenced';

function lostOnceMore(draft: Draft, node: Node, time: number): Node {
  const { ha } = draft.cluster();
  const after = withLoss(node, ha, time);
  // The last master candidate is never drained.
  if (after === node || !isLostTooOften(after, ha) || !hasOtherCandidate(draft, node)) return after;
  return { ...after, drained: true, master_candidate: false };
}

function refuseIfItOwns(draft: Draft, node: Node, what: string): void {
  const [instance] = draft.find('instances', `owner ${node.uuid}`);
  if (instance)
    refuse('in-use', `node ${node.name} ${what}: it is the primary node of instance ${instance.name}`);
  const [kept] = draft.find('disks', `detached ${node.uuid}`);
  if (kept) refuse('in-use', `node ${node.name} ${what}: it has ${detachedInTheWay(kept)}`);
  const [disk] = copiesOn(draft, node.uuid);
  if (disk === undefined) return;
  const name = draft.get('instances', disk.instance)?.name ?? disk.instance;
  refuse(
    'in-use',
    `node ${node.name} ${what}: it has the secondary replica of ${disk.iv_name} of instance ${name}`,
  );
}

export function refuseIfLastCandidate(draft: Draft, node: Node): void {
  if (hasOtherCandidate(draft, node)) return;
  refuse(
    'in-use',
    `node ${node.name} is the last master candidate; make another node a master candidate first`,
  );
}
