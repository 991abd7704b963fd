/**
 * Models the paths between the hosts and Ceph's two OSDs, and the guests that hang when one of them fails.
 *
 * It also checks oracle O38: repair restarts a guest because of Ceph only if that guest hangs, and its host
 * has been without Ceph for a while during which another host could use all of it. A dead OSD or an outage
 * for all hosts therefore restarts nothing.
 */
import type { StateView } from '../../../src/config/api.ts';
import { storageHang } from '../../../src/drivers/hypervisor/storage-hangs.ts';
import type { GuestInfo } from '../../../src/drivers/hypervisor/types.ts';
import type { World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';

/**
 * With `cut-osd`, the host reaches the monitors and one OSD. With `cut-kernel`, it reaches nothing, and its
 * guests wait in the kernel, so that they cannot exit.
 */
export const ceph_cuts = ['cut', 'cut-osd', 'cut-kernel'] as const;
export type CephCut = (typeof ceph_cuts)[number];

const min_alone_ms = 30_000;
/** Ceph may return between the node's last look at the guest and the kill. */
const kill_ms = 1_000;

const isOnCeph = ({ guest }: SimGuest): boolean => guest.disks.some(({ path }) => path.startsWith('rbd:'));

export class CephPaths {
  readonly #world: () => World;
  readonly #cuts = new Map<string, CephCut>();
  readonly #hosts = new Set<string>();
  /** For how long of its latest cut each host was worse off than another. */
  readonly #alone_ms = new Map<string, number>();
  readonly #hung = new WeakMap<SimGuest, { readonly since_ms: number; readonly seen_ms: number }>();
  #counted_ms = 0;
  #state: StateView | undefined;
  /** The second OSD is down, and has the only copy of some data of each guest. */
  has_dead_osd = false;

  constructor(world: () => World) {
    this.#world = world;
  }

  cutOf(host: string): CephCut | undefined {
    this.#hosts.add(host);
    return this.#cuts.get(host);
  }

  works(host: string): boolean {
    return !this.has_dead_osd && !this.#cuts.has(host);
  }

  #count(): void {
    const { now_ms } = this.#world().time;
    if ([...this.#hosts].some((host) => this.works(host)))
      for (const host of this.#cuts.keys())
        this.#alone_ms.set(host, this.#alone_ms.get(host)! + now_ms - this.#counted_ms);
    this.#counted_ms = now_ms;
  }

  setCut(host: string, cut: CephCut | null): void {
    this.#count();
    const before = this.#cuts.get(host);
    if (before === 'cut-kernel') this.#world().mirrors.stalled.release(host, isOnCeph);
    if (before === undefined) this.#alone_ms.set(host, 0);
    if (cut === null) this.#cuts.delete(host);
    else this.#cuts.set(host, cut);
  }

  setDeadOsd(is_dead: boolean): void {
    this.#count();
    this.has_dead_osd = is_dead;
    for (const host of this.#alone_ms.keys()) if (!this.#cuts.has(host)) this.#alone_ms.delete(host);
  }

  healAll(): void {
    for (const host of this.#cuts.keys()) this.setCut(host, null);
    this.has_dead_osd = false;
  }

  observe(kernel: Kernel, guest: SimGuest): Partial<GuestInfo> {
    if (this.works(kernel.host) || !guest.running || !isOnCeph(guest)) return {};
    const { time, mirrors } = this.#world();
    const before = this.#hung.get(guest);
    // The agent lists its guests every second, so a gap means that the hang had ended or nobody watched.
    const since_ms = before && time.now_ms - before.seen_ms < 3_000 ? before.since_ms : time.now_ms;
    this.#hung.set(guest, { since_ms, seen_ms: time.now_ms });
    if (this.#cuts.get(kernel.host) === 'cut-kernel') mirrors.stalled.hang(kernel, guest);
    const storage_hang = storageHang(time.now_ms - since_ms);
    return storage_hang ? { storage_hang } : {};
  }

  applied(state: StateView): void {
    if (state.index >= (this.#state?.index ?? 0)) this.#state = state;
  }

  /** Judges a guest that its agent is about to stop. One that is paused is being fenced instead. */
  stopping({ host }: Kernel, guest: SimGuest | undefined): void {
    if (!guest?.running || !isOnCeph(guest)) return;
    const { name, uuid, epoch } = guest.guest;
    const is_repair = this.#state?.list('jobs').some(({ ops: [op], received_timestamp }) => {
      const is_own = op?.status === 'running' && op.input['instance_name'] === name;
      // A guest that the job itself has started is stopped only if that start fails.
      const last = this.#state?.get('instances', uuid)?.owner_log.at(-1);
      const is_older = last === undefined || last.time < received_timestamp;
      return is_own && op.input['skein_cause'] === 'storage-lost' && is_older;
    });
    if (!is_repair || this.#state?.get('instances', uuid)?.owner.epoch !== epoch) return;
    this.#count();
    const { time, fail, marks } = this.#world();
    if (this.works(host) && time.now_ms - (this.#hung.get(guest)?.seen_ms ?? -Infinity) > kill_ms)
      fail(`O38: repair stops ${name} on ${host}, although Ceph works there`);
    if ((this.#alone_ms.get(host) ?? 0) < min_alone_ms)
      fail(`O38: repair stops ${name} on ${host}, although no other host was better off with Ceph`);
    marks.hit('guest without Ceph killed');
  }
}
