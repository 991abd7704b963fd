/**
 * Measures the memory of this host and of its guests for automatic ballooning. From one measurement to the
 * next, it keeps track of whether each guest's balloon works.
 */
import type { StateView } from '../../../config/api.ts';
import { fillBeParams } from '../../../config/params.ts';
import type { AutomaticBalloon, GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { balloonPolicy, balloonPriority, leastMemory } from '../../../ops/planning/ballooning.ts';
import type { BalloonState } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { defaultHypervisor, hostResources } from '../guests/host-resources.ts';
import type { Guest } from './decide.ts';
import { type Track, updateTrack } from './track.ts';

/** A guest whose balloon driver has not reported within this time is assumed to have no driver. */
const boot_ms = 180_000;

export interface SurveyDeps {
  readonly env: Pick<Env, 'now_ms'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
}

export interface SurveyedGuest extends Omit<Guest, 'shrunk_ms'> {
  readonly name: string;
  readonly epoch: number;
  readonly balloon: AutomaticBalloon | undefined;
}

export interface Survey {
  /**
   * The host's memory for guests: the memory that they occupy plus the available memory, minus the reserve.
   */
  readonly capacity_mib: number;
  readonly guests: readonly SurveyedGuest[];
}

function stateOf({ proof, since_ms }: Track, is_pinned: boolean, now_ms: number): BalloonState {
  if (proof === 'working' && is_pinned) return 'manual';
  if (proof === 'silent') return now_ms - since_ms < boot_ms ? 'booting' : 'no-driver';
  return ({ untested: 'testing', working: 'working', stuck: 'not-following' } as const)[proof];
}

/**
 * Returns a function that takes one measurement. That function must not be called while a previous call is
 * still running.
 */
export function createSurvey({ env, state, drivers, node_uuid }: SurveyDeps): () => Promise<Survey> {
  let tracks = new Map<string, Track>();

  async function look(
    driver: HypervisorDriver,
    info: GuestInfo,
    next: typeof tracks,
  ): Promise<SurveyedGuest> {
    const { uuid, name, epoch, memory_mib: size_mib } = info;
    const instance = state.get('instances', uuid);
    const is_migrating = instance?.migration !== undefined || instance?.memory_from !== undefined;
    const balloon = driver.balloon?.automatic;
    // The inspection fails only for a guest that is starting or ending. Then assume the worst case, which is
    // that the guest has not touched any of its memory yet.
    const found = await balloon?.inspect(name).catch(() => undefined);
    const { maxmem } = fillBeParams(
      state.get('cluster', 'cluster') ?? { beparams: {} },
      instance ?? { beparams: {} },
    );
    const most_mib = found?.most_mib ?? (size_mib || maxmem);
    const resident_mib = found?.resident_mib ?? (balloon ? 0 : size_mib);
    // Without a recorded balloon setting, treat the current size as set by an administrator. An earlier
    // release did not record such sizes.
    const unrecorded = { withheld_mib: most_mib - (size_mib || most_mib), manual: true };
    const { withheld_mib, manual = false } = found?.setting ?? unrecorded;
    const target_mib = most_mib - withheld_mib;
    const is_pinned = manual && withheld_mib > 0;
    const reading = { most_mib, target_mib, size_mib, resident_mib, report: found?.report };
    const key = `${uuid}:${epoch}:${info.pid}`;
    const track = updateTrack(tracks.get(key), reading, env.now_ms());
    next.set(key, track);

    const least_mib =
      instance && found ? Math.min(most_mib, leastMemory(state, instance, node_uuid)) : most_mib;
    const is_fixed = least_mib === most_mib && target_mib === most_mib;
    return {
      uuid,
      name,
      epoch,
      balloon,
      least_mib,
      most_mib,
      target_mib,
      size_mib,
      resident_mib: Math.min(resident_mib, most_mib),
      state: is_fixed ? 'fixed' : stateOf(track, is_pinned, env.now_ms()),
      is_pinned,
      migration: !is_migrating ? null : instance.owner.node === node_uuid ? 'out' : 'in',
      priority: balloonPriority(instance?.tags ?? []),
      used_mib: track.used_mib,
    };
  }

  return async () => {
    const next: typeof tracks = new Map();
    const guests: SurveyedGuest[] = [];
    for (const driver of drivers.hypervisors.values())
      guests.push(...(await Promise.all((await driver.list()).map((info) => look(driver, info, next)))));
    tracks = next;
    // This comes last, so that memory which a guest touches meanwhile is counted twice instead of not at all.
    const { free_memory_mib } = await hostResources(drivers.hypervisors, defaultHypervisor(state));
    const reserve_mib = balloonPolicy(state, node_uuid)?.reserve_mib ?? 0;
    const occupied_mib = guests.reduce((sum, guest) => sum + occupied(guest), 0);
    return { capacity_mib: free_memory_mib + occupied_mib - reserve_mib, guests };
  };
}

/**
 * Returns the memory that a guest occupies. If its balloon works, any excess over its size is the
 * hypervisor's overhead. That is left out, because no guest can use it.
 */
function occupied({ state, resident_mib, size_mib, target_mib }: SurveyedGuest): number {
  return state === 'working' || state === 'manual'
    ? Math.min(resident_mib, Math.max(size_mib, target_mib))
    : resident_mib;
}
