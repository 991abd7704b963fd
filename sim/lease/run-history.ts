/**
 * A small discrete-event model that tests the lease protocol. It has hosts with drifting clocks, a network
 * with delays and cuts, and a Raft that is reduced to what leases rely on. Each host has an agent that renews
 * its lease, a keeper process that stops its guests when the lease expires, and possibly a watchdog. The
 * lease, fencing and repair rules are the real code, and a `variant` omits one of them. The same seed gives
 * the same history.
 */
import { tick } from './agent.ts';
import { fault, reboot } from './faults.ts';
import { tendWatchdog } from './keeper.ts';
import { elections } from './raft.ts';
import { model_ha } from './state.ts';
import { type History, type Trace, type Variant, World } from './world.ts';

const length_ms = 26_000;
const tick_ms = 250;

/** @param trace Called for each event, to examine the replay of a failure. */
export function runHistory(seed: number, variant: Variant, trace: Trace = () => undefined): History {
  const w = new World(seed, variant, trace);
  for (const h of w.hosts) {
    const loop = () => {
      if (w.agentRuns(h)) tick(w, h);
      w.at(w.now + tick_ms * w.between(0.8, 1.2), loop);
    };
    w.at(w.between(0, tick_ms), loop);
  }
  for (const h of w.hosts.filter(({ watchdog }) => watchdog)) {
    const look = () => {
      w.onKeeper(h, () => tendWatchdog(w, h, () => reboot(w, h, w.between(300, 4000))));
      w.at(w.now + model_ha.kill_ms / 4, look);
    };
    look();
  }
  const vote = () => {
    elections(w);
    w.at(w.now + w.between(150, 450), vote);
  };
  w.at(10, vote);
  const faults = 2 + Math.floor(w.random() * 5);
  for (let i = 0; i < faults; i += 1) w.at(w.between(2500, length_ms - 6000), () => fault(w));
  w.run(length_ms);
  return { events: w.events, marks: w.marks };
}
