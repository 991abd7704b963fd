/**
 * Reads the health of a Redfish system, of its chassis with their fans and power supplies, and of its drives.
 */
import { steadyMs } from '../../process/steady-clock.ts';
import { DriverError } from '../../types.ts';
import type { BmcLogin, HealthState, Sensor } from '../types.ts';
import { retrying } from './patience.ts';
import { field, linksIn, redfishGet } from './redfish-client.ts';

const max_requests = 200;
const request_timeout_ms = 20_000;

const health_states: ReadonlyMap<unknown, HealthState> = new Map([
  ['Critical', 'CRITICAL'],
  ['Warning', 'WARNING'],
  ['OK', 'OK'],
]);

/** The rollup covers a part's own health only in some services, so the worse of both counts. */
function sensorOf(name: string, part: unknown): Sensor {
  const given = ['Health', 'HealthRollup'].map((key) => field(part, 'Status', key));
  const state = [...health_states].find(([word]) => given.includes(word))?.[1] ?? 'UNKNOWN';
  return { name, state, detail: '' };
}

/** An empty slot has no health, and neither has a part that is switched off and has reported nothing. */
function partOf(kind: string, part: unknown): readonly Sensor[] {
  const name = ['Name', 'FanName', 'Id', 'MemberId'].map((key) => field(part, key)).find((one) => one);
  const sensor = sensorOf(String(name ?? kind).slice(0, 80), part);
  const state = field(part, 'Status', 'State');
  const is_rated_worse = sensor.state === 'WARNING' || sensor.state === 'CRITICAL';
  if (field(part, 'FailurePredicted') === true && !is_rated_worse)
    return [{ ...sensor, state: 'WARNING', detail: 'a failure is predicted' }];
  if (state === 'UnavailableOffline' && !is_rated_worse)
    return [{ ...sensor, state: 'UNKNOWN', detail: 'offline' }];
  return state === 'Absent' || (sensor.state === 'UNKNOWN' && state !== 'Enabled') ? [] : [sensor];
}

/** Some services give all their power supplies one name. */
function numbered(sensors: readonly Sensor[]): readonly Sensor[] {
  const by_name = Map.groupBy(sensors, ({ name }) => name);
  return sensors.map((sensor) => {
    const same = by_name.get(sensor.name)!;
    return same.length > 1 ? { ...sensor, name: `${sensor.name} (${same.indexOf(sensor) + 1})` } : sensor;
  });
}

class HealthReader {
  readonly sensors: Sensor[] = [];
  readonly #bmc: BmcLogin;
  readonly #deadline_ms: number;
  #requests = 0;

  constructor(bmc: BmcLogin, deadline_ms: number) {
    this.#bmc = bmc;
    this.#deadline_ms = deadline_ms;
  }

  /** Reads the linked resources, one at a time. One that cannot be read is listed as unknown. */
  async follow(kind: string, links: unknown): Promise<readonly unknown[]> {
    const found: unknown[] = [];
    for (const path of linksIn(links)) {
      try {
        found.push(await this.#get(path));
      } catch (error) {
        // Services link to parts that this model does not have.
        if (error instanceof DriverError && error.code === 'not-found') continue;
        if (this.sensors.some(({ name, is_unread }) => is_unread && name === kind)) continue;
        this.sensors.push({
          name: kind,
          state: 'UNKNOWN',
          detail: (error as Error).message,
          is_unread: true,
        });
      }
    }
    return found;
  }

  async members(kind: string, link: unknown): Promise<readonly unknown[]> {
    return await this.follow(kind, field((await this.follow(kind, link))[0], 'Members'));
  }

  add(kind: string, parts: unknown): void {
    if (Array.isArray(parts)) this.sensors.push(...parts.flatMap((part) => partOf(kind, part)));
  }

  async #get(path: string): Promise<unknown> {
    const left_ms = Math.min(request_timeout_ms, Math.round(this.#deadline_ms - steadyMs()));
    this.#requests += 1;
    if (left_ms <= 0 || this.#requests > max_requests) throw new Error('there was no time to read it');
    return await retrying(['busy'], left_ms, (limit_ms) => redfishGet(this.#bmc, path, limit_ms));
  }
}

/** Redfish has deprecated `Power` and `Thermal`, which need one request each, in favor of the subsystems. */
const chassis_parts = [
  {
    kind: 'Power',
    lists: ['PowerSupplies', 'Voltages', 'Redundancy'],
    members: 'PowerSupplies',
    groups: 'PowerSupplyRedundancy',
  },
  {
    kind: 'Thermal',
    lists: ['Fans', 'Temperatures', 'Redundancy'],
    members: 'Fans',
    groups: 'FanRedundancy',
  },
] as const;

async function readChassis(reader: HealthReader, chassis: unknown): Promise<void> {
  reader.sensors.push(sensorOf('Chassis', chassis));
  for (const { kind, lists, members, groups } of chassis_parts) {
    const [whole] = await reader.follow(kind, field(chassis, kind));
    for (const list of lists) reader.add(list, field(whole, list));
    if (whole !== undefined) continue;
    const subsystems = await reader.follow(kind, field(chassis, `${kind}Subsystem`));
    reader.add(kind, subsystems);
    reader.add(groups, field(subsystems[0], groups));
    reader.add(members, await reader.members(members, field(subsystems[0], members)));
  }
}

/** The chassis of a system that links to none. Of several, none is known to be this system's. */
async function onlyChassis(reader: HealthReader): Promise<unknown> {
  const [all] = await reader.follow('Chassis', { '@odata.id': '/redfish/v1/Chassis' });
  return linksIn(field(all, 'Members')).length === 1 ? field(all, 'Members') : [];
}

export async function redfishSensors(bmc: BmcLogin, timeout_ms: number): Promise<readonly Sensor[]> {
  const reader = new HealthReader(bmc, steadyMs() + timeout_ms);
  const system = await redfishGet(bmc, bmc.system ?? '', Math.min(timeout_ms, request_timeout_ms));
  reader.sensors.push(
    sensorOf('System', system),
    sensorOf('Processors', field(system, 'ProcessorSummary')),
    sensorOf('Memory', field(system, 'MemorySummary')),
  );
  const links = field(system, 'Links', 'Chassis') ?? (await onlyChassis(reader));
  for (const chassis of await reader.follow('Chassis', links)) await readChassis(reader, chassis);
  for (const storage of await reader.members('Storage', field(system, 'Storage'))) {
    reader.add('Storage', [storage]);
    reader.add('Drive', await reader.follow('Drives', field(storage, 'Drives')));
  }
  return numbered(reader.sensors);
}
