/**
 * The leaders in the simulation of the lease protocol (run-history.ts). They pass their view of the cluster
 * to the real HA decision code, and turn its decisions into Raft entries. This is test code.
 */

import { createState } from '../../src/config/store/state.ts';
import { decide, evidenceOn, type HaWorld, observe } from '../../src/node/cluster/ha/decide.ts';
import { propose } from './raft.ts';
import { model_ha, toCluster, toInstances, toNodes } from './state.ts';
import type { Host, Lead, World } from './world.ts';

/** The model's instances have no disks or NICs, so the planner finds nothing to look up. */
const no_tables = createState();

export function viewOf(w: World, h: Host, duty: Lead): HaWorld {
  const state = w.stateOf(h);
  const short = w.variant === 'short-wait';
  const one_w = w.variant === 'wait-with-one-w';
  const ha = short
    ? { ...model_ha, guard_slack_ms: 0, kill_ms: 0, drift: 0, margin_ms: 0.2 * model_ha.lease_ms }
    : one_w
      ? { ...model_ha, kill_ms: model_ha.kill_ms / 2 }
      : model_ha;
  const held = short ? { guard_slack_ms: 0, kill_ms: 0 } : one_w ? { kill_ms: model_ha.kill_ms / 2 } : {};
  const heard = new Map([...duty.grants.heard()].map(([id, n]) => [id, { ...n, ...held }]));
  return {
    now_ms: w.clock(h),
    leader_since_ms: w.variant === 'new-leader-does-not-wait' ? -1e9 : duty.since_ms,
    ha,
    nodes: toNodes(state),
    instances: toInstances(state),
    heard,
    live: duty.grants.live(w.clock(h)),
    busy: duty.busy,
    starting: duty.busy,
    attempts: new Map(),
    state: no_tables,
    wall_s: w.now / 1000,
    cluster: toCluster(),
    groups: [],
    disks: [],
    memory: duty.memory,
  };
}

export function lead(w: World, h: Host, duty: Lead): void {
  for (const [node, heard] of duty.grants.heard()) {
    if (heard.boot <= (w.stateOf(h).boots.get(node) ?? 0) || duty.proposed_boots.has(node)) continue;
    duty.proposed_boots.add(node);
    propose(w, h, duty, { type: 'boot', node, boot: heard.boot }, () => duty.proposed_boots.delete(node));
  }
  duty.memory = observe(duty.memory, viewOf(w, h, duty));
  for (const action of decide(viewOf(w, h, duty))) {
    if (action.type === 'hold') w.mark('storm');
    if (action.type === 'node-health' && !duty.busy.has(action.node)) {
      duty.busy.add(action.node);
      const lift =
        action.health === 'lost' && w.variant !== 'grant-while-loss-proposed'
          ? duty.grants.bar(action.node)
          : () => undefined;
      propose(
        w,
        h,
        duty,
        { type: 'health', node: action.node, health: action.health, if_boot: action.if_boot },
        () => {
          duty.busy.delete(action.node);
          lift();
        },
      );
    }
    if (action.type !== 'repair') continue;
    const given_up = action.op.OP_ID === 'OP_INSTANCE_STARTUP' && w.stateOf(h).released.get(action.instance);
    if (given_up && !duty.busy.has(action.instance)) {
      const { node, epoch } = w.stateOf(h).owners.get(action.instance)!;
      if (given_up === epoch) {
        duty.busy.add(action.instance);
        failover(w, h, duty, action.instance, node);
      }
    }
    if (action.op.OP_ID === 'OP_INSTANCE_FAILOVER') {
      duty.busy.add(action.instance);
      w.at(w.now + w.between(0, 300), () =>
        w.onAgent(h, () =>
          failover(w, h, duty, action.instance, (action.op['target_node'] as string | undefined) ?? null),
        ),
      );
    }
  }
}

/**
 * Models the failover job of a repair. At the moment of its proposal, it checks again the evidence that the
 * guest no longer runs on its old host.
 */
export function failover(w: World, h: Host, duty: Lead, instance: string, target: string | null): void {
  if (h.lead !== duty) return;
  const owner = w.stateOf(h).owners.get(instance)!;
  const view = viewOf(w, h, duty);
  const well = [...view.heard.values()].filter(
    (n) => n.uuid !== owner.node && view.now_ms - (n.heard_at_ms ?? 0) < 0.3 * view.ha.lease_ms,
  );
  const node = target ?? (well.length > 0 ? w.pick(well).uuid : null);
  const evidence = evidenceOn(view, view.instances.find(({ uuid }) => uuid === instance)!);
  if (node === null || evidence === null) {
    duty.busy.delete(instance);
    return;
  }
  w.mark(
    `failover by ${evidence.kind}`,
    `${instance} from ${owner.node} to ${node}: ${evidence.text} (by ${h.id})`,
  );
  const lift = w.variant === 'grant-while-loss-proposed' ? () => undefined : duty.grants.bar(owner.node);
  const boot = w.stateOf(h).boots.get(node) ?? 0;
  propose(w, h, duty, { type: 'owner', instance, if_epoch: owner.epoch, node, boot }, () => {
    duty.busy.delete(instance);
    lift();
  });
}
