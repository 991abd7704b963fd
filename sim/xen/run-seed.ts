/**
 * Simulates one HA-managed Xen guest whose host loses its lease. It uses the real code for domains, fencing
 * and the watchdog from the keeper, the process that stops guests when the lease expires. The guest must
 * neither run nor write once it may have been started elsewhere, or once the keeper has reported it gone.
 */
import { type FenceLease, fenceAction } from '../../src/keeper/fence-action.ts';
import { Watchdog } from '../../src/keeper/watchdog.ts';
import type { WatchdogDevice } from '../../src/keeper/watchdog-device.ts';
import { domainRefusal, XenDomain } from '../../src/keeper/xen-domain.ts';
import { type Turn, VirtualTime } from '../cluster/virtual-time.ts';
import { randomFrom } from '../lease/queue.ts';
import { guest_uuid, XenModel } from './xen-model.ts';

const [lease_ms, slack_ms, watchdog_ms] = [10_000, 2_000, 5_000];
const look_ms = 100;
const length_ms = 60_000;
const softdog = 'Software Watchdog';
const ignore = (): void => undefined;

export type Outcome = 'refused' | 'paused' | 'destroyed' | 'swept' | 'reset';

function createWatchdog(identity: string, time: VirtualTime, xen: XenModel): WatchdogDevice {
  let stop = ignore;
  const pet = (): void => {
    stop();
    stop = time.after(watchdog_ms, () => {
      if (identity !== softdog || !xen.dom0_hangs) xen.on = false;
    });
  };
  return { facts: { identity, timeout_ms: watchdog_ms, time_only: '' }, open: pet, pet, stop: () => stop() };
}

/** A minimal keeper that combines the real rules as src/keeper/process-table.ts does. */
class Keeper {
  lease: FenceLease = { deadline_ms: lease_ms, guard_slack_ms: slack_ms };
  alive = true;
  gone_ms: number | null = null;
  #held = false;
  #dying = false;
  readonly #time: VirtualTime;
  readonly #xen: XenModel;
  readonly #domain: XenDomain;

  constructor(time: VirtualTime, xen: XenModel, device: WatchdogDevice | null) {
    this.#time = time;
    this.#xen = xen;
    this.#domain = new XenDomain(guest_uuid, ignore, xen.tools);
    new Watchdog({
      device,
      now_ms: () => time.now_ms,
      after: (delay_ms, fn) => time.after(delay_ms, () => this.#runs() && fn()),
      lease: () => this.lease,
      guarded: () => ({ present: this.gone_ms === null ? 1 : 0, unproven: this.#standsStill() ? 0 : 1 }),
      log: ignore,
    }).begin();
    this.#look();
  }

  hold(): void {
    if (!this.#runs() || this.#held || this.#dying) return;
    this.#held = true;
    this.#xen.monitor = 'frozen';
    this.#domain.pause(() => this.#xen.monitorIs('frozen')).catch(() => this.kill());
  }

  letGo(): void {
    if (!this.#runs() || !this.#held || this.#dying) return;
    this.#held = false;
    this.#xen.monitor = 'running';
    this.#domain.unpause().catch(() => this.kill());
  }

  kill(): void {
    if (!this.#runs() || this.#dying) return;
    this.#dying = true;
    this.#xen.monitor = 'killed';
    void this.#domain
      .destroy(() => this.#xen.monitorIs('killed'))
      .then(() => {
        if (this.#runs()) this.gone_ms = this.#time.now_ms;
      });
  }

  #runs(): boolean {
    return this.alive && this.#xen.on && !this.#xen.dom0_hangs;
  }

  #standsStill(): boolean {
    return !this.#dying && this.#xen.monitorIs('frozen') && this.#domain.drained;
  }

  #look(): void {
    if (!this.#runs()) return;
    const held = this.#held;
    const guest = { name: '', protected: true, paused_proven: this.#standsStill(), frozen: held, held };
    if (fenceAction(this.#time.now_ms, this.lease, [guest]).kill.length > 0) this.kill();
    this.#time.after(look_ms, () => this.#look());
  }
}

/** @throws Error if the guest runs or writes too late. */
export async function runSeed(seed: number, turn: Turn): Promise<Outcome> {
  const random = randomFrom(seed);
  const time = new VirtualTime(turn);
  const xen = new XenModel(time, random);
  const identity = ['', softdog, 'xen_wdt', 'xen_wdt', 'xen_wdt'][Math.floor(random() * 5)];
  const device = identity ? createWatchdog(identity, time, xen) : null;
  if (domainRefusal(device?.facts ?? null) !== '') return 'refused';
  const keeper = new Keeper(time, xen, device);
  let swept = false;
  xen.boot();

  const sometimes = (chance: number, from_ms: number, span_ms: number, act: () => unknown): void => {
    if (random() < chance) time.after(from_ms + random() * span_ms, act);
  };
  const forAWhile = (): number => time.now_ms + random() * 45_000;
  const [pause_ms, fence_ms] = [0.65 * lease_ms, lease_ms + slack_ms / 2];
  sometimes(0.7, pause_ms, 0, () => keeper.hold());
  for (const at_ms of [pause_ms, fence_ms]) sometimes(0.5, at_ms - 800, 800, () => xen.reboot());
  // The lease returns for a moment, or for a while.
  sometimes(0.4, pause_ms + 500, 3_000, () => {
    keeper.lease = { ...keeper.lease, deadline_ms: Math.max(lease_ms, time.now_ms + random() * lease_ms) };
    keeper.letGo();
    sometimes(0.8, 0, 200, () => keeper.hold());
  });
  sometimes(0.15, 0, fence_ms, () => Object.assign(xen, { xl_hangs_until_ms: forAWhile() }));
  sometimes(0.15, 0, fence_ms, () => Object.assign(xen, { xl_fails_until_ms: forAWhile() }));
  sometimes(0.25, 0, fence_ms, () => Object.assign(xen, { storage_stalls_until_ms: forAWhile() }));
  sometimes(0.1, 0, fence_ms, () => Object.assign(xen, { dom0_hangs: true }));
  sometimes(0.25, 0, fence_ms, () => {
    keeper.alive = false;
    xen.monitor = 'killed';
    // As in the real keeper's main.ts, the next keeper takes over the watchdog only after it has destroyed
    // the domains that are left.
    sometimes(0.7, 100, 4_000, async () => {
      await new XenDomain(guest_uuid, ignore, xen.tools).destroy(() => xen.monitorIs('killed'));
      swept = true;
      device?.stop();
    });
  });
  await time.run(length_ms, () => !xen.on);

  const failover_ms = keeper.lease.deadline_ms + slack_ms + 2 * watchdog_ms;
  const limit_ms = Math.min(failover_ms, keeper.gone_ms ?? failover_ms);
  if (xen.last_effect_ms > limit_ms)
    throw new Error(
      `O1: a Xen guest ran or wrote at ${xen.last_effect_ms} ms, after ${limit_ms} ms (seed ${seed})`,
    );
  if (!xen.on) return 'reset';
  if (swept) return 'swept';
  return keeper.gone_ms === null ? 'paused' : 'destroyed';
}
