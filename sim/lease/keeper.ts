/**
 * The keepers and guests in the simulation of the lease protocol (run-history.ts). A keeper is the process on
 * each host that freezes or kills guests when the lease expires. It checks the lease before it handles each
 * message. Every start and stop of a guest is recorded, to check that none runs twice. This is test code.
 */
import { fenceAction } from '../../src/keeper/fence-action.ts';
import { watchdogAction } from '../../src/keeper/watchdog.ts';
import { propose } from './raft.ts';
import { model_ha } from './state.ts';
import type { Guest, Host, World } from './world.ts';

export function settle(w: World, h: Host, guest: Guest): void {
  const runs = h.up && h.guests.get(guest.instance) === guest && !guest.stopped && !guest.frozen;
  if (runs === guest.running) return;
  guest.running = runs;
  w.events.push({ at_ms: w.now, host: h.id, instance: guest.instance, runs });
  w.trace(
    w.now,
    `${h.id} ${runs ? 'runs' : 'halts'} ${guest.instance} epoch ${guest.epoch} until ${Math.round(w.whenClock(h, h.fence.deadline_ms))}`,
  );
}

export function endGuest(w: World, h: Host, guest: Guest): void {
  if (h.guests.get(guest.instance) !== guest) return;
  if (guest.stuck) {
    guest.dying = true;
    return;
  }
  h.guests.delete(guest.instance);
  settle(w, h, guest);
  if (guest.given_up) release(w, h, guest);
}

/**
 * Gives a guest up for failover ("releases" it). Records that the keeper will never start this epoch again,
 * and then reports that to a leader as soon as one is reachable. An epoch is one numbered assignment of an
 * instance to a host.
 */
function release(w: World, h: Host, { instance, epoch }: Guest): void {
  if (!h.up) return;
  if (w.variant !== 'started-after-its-release') h.released.set(instance, epoch);
  const { boot } = h;
  const tell = () => {
    if (!h.up || h.boot !== boot) return;
    const to = w.hosts.find((other) => other.lead?.established && w.reach(h, other));
    if (to === undefined || to.lead === null) w.at(w.now + 300, tell);
    else {
      w.mark('released', `${h.id} ${instance} ${epoch}`);
      propose(w, to, to.lead, { type: 'released', instance, node: h.id, epoch }, () => undefined);
    }
  };
  w.at(w.now + w.between(1, 50), tell);
}

export function look(w: World, h: Host): void {
  const alive = [...h.guests.values()].filter((g) => !g.dying);
  const view = alive.map((g) => ({
    name: g.instance,
    protected: true,
    paused_proven: g.proven,
    frozen: g.frozen,
    held: false,
  }));
  const actions = fenceAction(w.clock(h), h.fence, view);
  for (const name of actions.kill) {
    w.mark('keeper killed', h.id);
    const guest = h.guests.get(name)!;
    // The keeper releases the guest only if no agent runs. A running agent reports for itself.
    guest.given_up = !w.agentRuns(h);
    if (guest.given_up && w.variant === 'released-before-it-is-gone') release(w, h, guest);
    endGuest(w, h, guest);
  }
  for (const name of [...actions.freeze, ...actions.thaw]) {
    const guest = h.guests.get(name)!;
    guest.frozen = actions.freeze.includes(name);
    w.mark(guest.frozen ? 'keeper froze' : 'keeper thawed', h.id);
    if (!guest.frozen && guest.resume_queued) guest.stopped = guest.resume_queued = false;
    settle(w, h, guest);
  }
  if (actions.next_ms !== null) {
    const due = actions.next_ms;
    w.at(w.whenClock(h, due) + 0.01, () => w.onKeeper(h, () => look(w, h)));
  }
}

/**
 * The keeper's periodic check of its watchdog, several times per watchdog timeout. The keeper may freeze
 * between deciding to pet the watchdog and doing so, and then pets it once, too late.
 */
export function tendWatchdog(w: World, h: Host, reset: () => void): void {
  const guests = [...h.guests.values()];
  const guarded = {
    present: guests.length,
    unproven: guests.filter((g) => g.dying || !g.proven || !g.frozen).length,
  };
  const found = watchdogAction(w.clock(h), h.fence, guarded);
  if (found === 'idle') {
    h.reset_at = null;
    return;
  }
  if (found === 'starve') w.mark('watchdog starved', h.id);
  // An idle watchdog is started by this check, even if it is to be starved afterwards.
  if (found === 'starve' && h.reset_at !== null && w.variant !== 'petted-past-the-end') return;
  const { kill_ms } = model_ha;
  // A freeze is most dangerous before the last pet that the rules allow, so it is most likely there.
  const { deadline_ms, guard_slack_ms } = h.fence;
  const last = guarded.unproven > 0 && w.clock(h) > deadline_ms + guard_slack_ms - kill_ms / 4;
  if (w.random() < (last ? 0.7 : 0.02)) h.keeper_frozen_until = w.now + w.between(0.7, 0.98) * kill_ms;
  w.onKeeper(h, () => {
    const at = w.now + kill_ms;
    h.reset_at = at;
    w.at(at, () => {
      if (h.up && h.reset_at === at) reset();
    });
  });
}

/**
 * Sends a message to the keeper. Messages stay in order, and the keeper checks the lease before and after
 * each one.
 */
export function tell(w: World, h: Host, line: () => void): void {
  h.pipe_at = Math.max(h.pipe_at, w.now + w.between(0, 5));
  const { boot } = h;
  w.at(h.pipe_at, () =>
    w.onKeeper(
      h,
      () => {
        look(w, h);
        line();
        look(w, h);
      },
      boot,
    ),
  );
}
