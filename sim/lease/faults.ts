/**
 * The faults in the simulation of the lease protocol (run-history.ts): cut links, freezes, crashes, reboots
 * and unexpected elections. They hit hosts, agents (each host's main process) and keepers (the supervisor
 * process that stops guests when the lease expires). This is test code.
 */
import { no_lease } from '../../src/keeper/fence-action.ts';
import { no_node_lease } from '../../src/node/cluster/lease/node-lease.ts';
import { endGuest, look, settle } from './keeper.ts';
import { elect, stepDown } from './raft.ts';
import { model_ha } from './state.ts';
import type { Host, World } from './world.ts';

export function reboot(w: World, h: Host, down_ms: number): void {
  if (!h.up) return;
  w.mark('reboot', h.id);
  stepDown(h);
  h.up = false;
  h.reset_at = null;
  h.released.clear();
  for (const guest of [...h.guests.values()]) {
    guest.stuck = false;
    endGuest(w, h, guest);
  }
  w.at(w.now + down_ms, () => {
    Object.assign(h, {
      up: true,
      boot: h.boot + 1,
      booted_at: w.now,
      agent_up: true,
      agent_life: h.agent_life + 1,
      lease: no_node_lease,
      fence: no_lease,
      leader: null,
      agent_frozen_until: 0,
      keeper_frozen_until: 0,
      pipe_at: w.now,
    });
  });
}

export function killAgent(w: World, h: Host): void {
  w.trace(w.now, `agent killed ${h.id}`);
  stepDown(h);
  Object.assign(h, { agent_up: false, agent_life: h.agent_life + 1, lease: no_node_lease, leader: null });
  w.at(w.now + w.between(100, 1500), () => {
    h.agent_up = true;
  });
}

export function freezeKeeper(w: World, h: Host, wanted_ms: number): void {
  const { kill_ms } = model_ha;
  if (h.keeper_frozen_until > w.now || (!h.watchdog && h.keeper_freezes > 0)) return;
  h.keeper_freezes += 1;
  // Without a watchdog, the fencing rules assume that the keeper is never frozen for twice `kill_ms`.
  const ms = h.watchdog ? wanted_ms : Math.min(wanted_ms, 1.9 * kill_ms);
  h.keeper_frozen_until = w.now + ms;
  w.mark('keeper frozen', `${h.id} ${Math.round(ms)}`);
  w.at(w.now + ms, () => w.onKeeper(h, () => look(w, h)));
}

export function fault(w: World): void {
  const h = w.random() < 0.5 ? w.pick(w.hosts) : (w.hosts.find((x) => x.lead !== null) ?? w.pick(w.hosts));
  const owner = w.hosts.find((x) => x.guests.size > 0) ?? h;
  const victim = w.random() < 0.5 ? owner : h;
  const kind = w.random();
  const time_ms = w.random() < 0.5 ? w.between(300, 3000) : w.between(3000, 9000);
  if (kind < 0.15 && victim.watchdog) stick(w, victim, time_ms);
  else if (kind < 0.35) cutOff(w, victim, time_ms);
  else if (kind < 0.45) w.cut.set(`${victim.id} ${w.pick(w.hosts).id}`, w.now + time_ms);
  else if (kind < 0.62) {
    w.trace(w.now, `agent frozen ${victim.id} ${Math.round(time_ms)}`);
    victim.agent_frozen_until = w.now + time_ms;
  } else if (kind < 0.67) freezeBoth(w, victim);
  else if (kind < 0.73) killAgent(w, victim);
  else if (kind < 0.8) freezeKeeper(w, victim, time_ms);
  else if (kind < 0.9) reboot(w, victim, w.random() < 0.5 ? w.between(100, 800) : time_ms);
  else if (victim.watchdog) freezeHost(w, victim, time_ms);
  else elect(w, w.pick(w.hosts));
  if (w.random() < 0.25) elect(w, w.pick(w.hosts));
}

export function cutOff(w: World, h: Host, time_ms: number): void {
  w.trace(w.now, `cut off ${h.id} ${Math.round(time_ms)}`);
  for (const other of w.hosts) {
    if (other === h) continue;
    const one_way = w.random() < 0.15;
    w.cut.set(`${h.id} ${other.id}`, w.now + time_ms);
    if (!one_way) w.cut.set(`${other.id} ${h.id}`, w.now + time_ms);
  }
}

/**
 * Blocks a guest on a device that does not answer. At the same time, either its host is cut off, as when
 * storage and cluster share a network, or its agent is frozen.
 */
export function stick(w: World, h: Host, time_ms: number): void {
  const guests = [...h.guests.values()];
  if (w.random() < 0.5) cutOff(w, h, time_ms);
  else h.agent_frozen_until = w.now + time_ms;
  if (!h.up || guests.length === 0) return;
  const guest = w.pick(guests);
  w.mark('guest stuck', h.id);
  guest.stuck = true;
  w.at(w.now + time_ms, () => {
    guest.stuck = false;
    if (guest.dying) endGuest(w, h, guest);
  });
}

/** Freezes the whole host, including its guests. Its watchdog keeps running. */
export function freezeHost(w: World, h: Host, wanted_ms: number): void {
  if (!h.up || h.keeper_frozen_until > w.now) return;
  const { boot } = h;
  const frozen = [...h.guests.values()].filter((guest) => guest.running);
  for (const guest of frozen) {
    guest.running = false;
    w.events.push({ at_ms: w.now, host: h.id, instance: guest.instance, runs: false });
  }
  h.agent_frozen_until = Math.max(h.agent_frozen_until, w.now + wanted_ms);
  freezeKeeper(w, h, wanted_ms);
  w.at(w.now + wanted_ms, () => {
    if (h.boot === boot) for (const guest of h.guests.values()) settle(w, h, guest);
  });
}

/**
 * Freezes the agent and then the keeper, as happens when a service's whole process group is stopped or a host
 * is overloaded.
 */
function freezeBoth(w: World, h: Host): void {
  w.trace(w.now, `agent and keeper frozen ${h.id}`);
  h.agent_frozen_until = w.now + w.between(3000, 9000);
  const { boot } = h;
  w.at(w.now + w.between(0, 2200), () => {
    if (h.up && h.boot === boot) freezeKeeper(w, h, w.between(500, 4000));
  });
}
