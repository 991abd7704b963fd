/**
 * Commands on nodes: what they are allowed, how they go (how they come: apply-join.ts). Nothing here judges whether a node is alive;
 * that is decided by the leader and arrives as a command.
 */

import { forgetUnseen } from '../cluster/apply-recover.ts';
import type { Command } from '../commands.ts';
import { detachedInTheWay } from '../disks/apply-detached.ts';
import { forgetKeptReplicas } from '../disks/apply-kept.ts';
import { copiesOn } from '../disks/apply-mirror.ts';
import { recordHealth } from '../ha/apply-failovers.ts';
import { isLostTooOften, withLoss } from '../ha/losses.ts';
import { meta_key } from '../keys.ts';
import type { Node, PowerOff } from '../model.ts';
import { refuseUnreached } from '../networks/apply-network.ts';
import { forgetSnapshotCopies } from '../snapshots/apply-snapshot.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { checkNodeBallooning } from './apply-ballooning.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Whether the cluster has fewer master candidates than it wants (Ganeti's candidate pool). */
export function poolIsShort(draft: Draft): boolean {
  let candidates = 0;
  for (const node of draft.values('nodes')) if (node.master_candidate) candidates += 1;
  return candidates < draft.cluster().candidate_pool_size;
}

const roles = ['offline', 'drained', 'master_candidate'] as const;

/**
 * offline, drained and master candidate exclude one another: setting one clears the others. A node that is brought back
 * becomes a candidate again if the pool is short. Value: null.
 */
export function applyNodeSet(draft: Draft, command: Of<'node-set'>): null {
  const { returns: had, losses, ...before } = draft.node(command.uuid);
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
  if (broughtBack && after.master_capable && changes.master_candidate === undefined && poolIsShort(draft)) {
    after = { ...after, master_candidate: true };
  }

  // Whoever undrains it has taken it into their own hands.
  if (returns != null && changes.drained !== false) after = { ...after, returns };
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
  return null;
}

/** Value: null. The member number is not given again. */
export function applyNodeRemove(draft: Draft, command: Of<'node-remove'>): null {
  draft.cluster();
  const node = draft.node(command.uuid);
  refuseIfItOwns(draft, node, 'cannot be removed');
  if (draft.count('nodes') === 1) {
    refuse('in-use', `node ${node.name} cannot be removed: it is the last one; use skein cluster destroy`);
  }
  if (node.master_candidate) refuseIfLastCandidate(draft, node);
  forgetSnapshotCopies(draft, node);
  forgetKeptReplicas(draft, node, command.time);
  forgetUnseen(draft, node.uuid);
  draft.delete('nodes', node.uuid);
  return null;
}

/** Value: the boot number in force. Never lowered: a late renewal of an older boot changes nothing. It has power, then, and what was said of the boot before has no more to say. */
export function applyNodeBoot(draft: Draft, command: Of<'node-boot'>): number {
  const node = draft.node(command.uuid);
  if (command.boot <= node.boot) return node.boot;
  const { powered: _, word: __, ...rest } = node;
  draft.put('nodes', node.uuid, touched({ ...rest, boot: command.boot }, command.time));
  return command.boot;
}

/** Value: the new member number. The old one is not given again, so that nothing said under it counts any more. */
export function applyNodeRenew(draft: Draft, command: Of<'node-renew'>): number {
  const node = draft.node(command.uuid);
  if (node.member !== command.if_member) {
    refuse('stale', `node ${node.name} is member ${node.member}: expected ${command.if_member}`);
  }
  const meta = draft.meta();
  draft.put('meta', meta_key, { ...meta, next_member: meta.next_member + 1 });
  draft.put('nodes', node.uuid, touched({ ...node, member: meta.next_member }, command.time));
  return meta.next_member;
}

/** Value: null. `health_since` tells when the health changed, not when its reason did. A fenced node has no power. */
export function applyNodeHealth(draft: Draft, command: Of<'node-health'>): null {
  const node = draft.node(command.uuid);
  if (node.boot !== command.if_boot) {
    refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${command.if_boot}`);
  }
  if (node.health === command.health && node.health_reason === command.reason) return null;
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
  return null;
}

const isAway = ({ health }: Pick<Node, 'health'>) => health === 'lost' || health === 'fenced';

function lostOnceMore(draft: Draft, node: Node, time: number): Node {
  const { ha } = draft.cluster();
  const after = withLoss(node, ha, time);
  // The last candidate is drained by nobody.
  if (after === node || !isLostTooOften(after, ha) || !hasOtherCandidate(draft, node)) return after;
  return { ...after, drained: true, master_candidate: false };
}

/** Value: null. Once a boot, unless it failed. */
export function applyNodePowerOff(draft: Draft, command: Of<'node-power-off'>): null {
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
  return null;
}

/** Value: null. `since` tells when it began to report anything. */
export function applyNodeAiling(draft: Draft, { uuid, text, time, clock_off }: Of<'node-ailing'>): null {
  const { ailing, ...rest } = draft.node(uuid);
  if ((ailing?.text ?? '') === text) return null;
  const clock = clock_off === undefined ? {} : { clock_off };
  const after = text === '' ? rest : { ...rest, ailing: { since: ailing?.since ?? time, text, ...clock } };
  draft.put('nodes', uuid, touched(after, time));
  return null;
}

/** Value: null. A note that was overtaken, or comes twice, is dropped. Nobody has modified the node: its serial number stays. */
export function applyNodesNoted(draft: Draft, { notes, time }: Of<'nodes-noted'>): null {
  for (const { uuid, condition, reason } of notes) {
    const node = draft.get('nodes', uuid);
    if (!node || node.noted?.condition === condition || isAway(node) !== (condition === 'repaired')) continue;
    const suspect_count = (node.noted?.suspect_count ?? 0) + Number(condition === 'suspect');
    const repaired_count = (node.noted?.repaired_count ?? 0) + Number(condition === 'repaired');
    draft.put('nodes', uuid, { ...node, noted: { condition, reason, time, suspect_count, repaired_count } });
  }
  return null;
}

/** Value: null. The last word is the one that counts. */
export function applyNodeVouch(draft: Draft, { uuid, vouch, time }: Of<'node-word'>): null {
  const node = draft.node(uuid);
  if (vouch === undefined) return null;
  if (node.boot !== vouch.boot)
    refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${vouch.boot}`);
  draft.put('nodes', uuid, touched({ ...node, word: { ...vouch, time } }, time));
  return null;
}

/** Value: null. */
export function applyNodeWordDrop(draft: Draft, { uuid, boot, time }: Of<'node-word-drop'>): null {
  const { word, ...rest } = draft.node(uuid);
  if (word?.boot !== boot) return null;
  draft.put('nodes', uuid, touched(rest, time));
  return null;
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

function hasOtherCandidate(draft: Draft, node: Node): boolean {
  return [...draft.values('nodes')].some((other) => other.uuid !== node.uuid && other.master_candidate);
}

export function refuseIfLastCandidate(draft: Draft, node: Node): void {
  if (hasOtherCandidate(draft, node)) return;
  refuse(
    'in-use',
    `node ${node.name} is the last master candidate; make another node a master candidate first`,
  );
}

/** Value: null. */
export function applyNodeHooks(draft: Draft, { uuid, hooks, time }: Of<'node-hooks'>): null {
  const { hooks: _before, ...node } = draft.node(uuid);
  draft.put('nodes', uuid, touched(hooks.length === 0 ? node : { ...node, hooks }, time));
  return null;
}

/** Value: null. It is an observation and no change by an administrator, so the node's serial number stays. */
export function applyNodeCpus(draft: Draft, { uuid, cpu_support }: Of<'node-cpus'>): null {
  draft.put('nodes', uuid, { ...draft.node(uuid), cpu_support });
  return null;
}
