/** Controls a BMC (a server's management controller) over Redfish. */
import { DriverError } from '../../types.ts';
import type { BmcLogin } from '../types.ts';
import { type BmcProtocol, bmcError, type PowerState } from './protocol.ts';
import { field, linksIn, redfishGet, redfishPost } from './redfish-client.ts';
import { redfishSensors } from './redfish-sensors.ts';

/** The path of the system that the BMC switches, in the service's own spelling. */
export async function findSystem(bmc: BmcLogin, timeout_ms: number): Promise<string> {
  const paths = linksIn(field(await redfishGet(bmc, '/redfish/v1/Systems', timeout_ms), 'Members'));
  const plain = (path: string): string => path.replace(/\/$/, '');
  const [only, ...others] = paths.filter(
    (path) => bmc.system === undefined || plain(path) === plain(bmc.system),
  );
  if (only !== undefined && others.length === 0 && /^\/[\w.~:+%/-]+$/.test(only)) return only;
  if (paths.length === 0) throw new DriverError('not-found', 'it lists no computer system');
  throw new DriverError(
    'invalid',
    `it has the systems ${paths.slice(0, 16).join(', ')}`,
    'end its address with the path of the system that is this node',
  );
}

async function readSystem(bmc: BmcLogin, timeout_ms: number): Promise<unknown> {
  if (bmc.system === undefined) throw new DriverError('invalid', 'its Redfish system is not known');
  return await redfishGet(bmc, bmc.system, timeout_ms);
}

const power_states: ReadonlyMap<string, PowerState> = new Map([
  ['Off', 'off'],
  ['PoweringOn', 'powering-on'],
  ['PoweringOff', 'powering-off'],
]);

/**
 * OpenBMC, which has this path, reports the state of the host's software, and says "Off" if it does not know
 * it. Other services may count standby power for a chassis, so theirs is not asked.
 */
const openbmc_system = /^\/redfish\/v1\/Systems\/system\/?$/;

async function chassisHasPower(bmc: BmcLogin, system: unknown, timeout_ms: number): Promise<boolean> {
  const [path] = linksIn(field(system, 'Links', 'Chassis'));
  if (path === undefined || !openbmc_system.test(bmc.system ?? '')) return false;
  const chassis = await redfishGet(bmc, path, timeout_ms).catch((error: unknown) =>
    error instanceof DriverError && error.code === 'not-found' ? null : Promise.reject(error),
  );
  return field(chassis, 'PowerState') === 'On';
}

/** A state that a later version of Redfish has added, such as `Paused`, counts as on. */
async function powerState(bmc: BmcLogin, timeout_ms: number): Promise<PowerState> {
  const system = await readSystem(bmc, timeout_ms);
  const state = field(system, 'PowerState');
  if (state === 'Off' && (await chassisHasPower(bmc, system, timeout_ms))) return 'powering-off';
  if (typeof state === 'string' && !/^(Unknown)?$/.test(state)) return power_states.get(state.trim()) ?? 'on';
  // A BMC that is starting, or whose host is changing its state, has no value yet.
  throw bmcError('busy', 'it did not say whether the host has power');
}

async function sendPower(bmc: BmcLogin, wanted: 'on' | 'off', timeout_ms: number): Promise<void> {
  const reset = field(await readSystem(bmc, timeout_ms), 'Actions', '#ComputerSystem.Reset');
  const target = field(reset, 'target');
  if (typeof target !== 'string')
    throw new DriverError('unsupported', 'it offers no action that switches the power');
  const allowed = field(reset, 'ResetType@Redfish.AllowableValues');
  const is_forced = Array.isArray(allowed) && !allowed.includes('On') && allowed.includes('ForceOn');
  const on = is_forced ? 'ForceOn' : 'On';
  await redfishPost(bmc, target, { ResetType: wanted === 'on' ? on : 'ForceOff' }, timeout_ms);
}

async function texts(
  bmc: BmcLogin,
  names: readonly string[],
  timeout_ms: number,
): Promise<readonly string[]> {
  const system = await readSystem(bmc, timeout_ms);
  return names.map((name) => field(system, name)).filter((value) => typeof value === 'string');
}

export const redfish: BmcProtocol = {
  powerState,
  sendPower,
  systemUuid: async (bmc, timeout_ms) => (await texts(bmc, ['UUID'], timeout_ms))[0] ?? '',
  serials: (bmc, timeout_ms) => texts(bmc, ['SerialNumber'], timeout_ms),
  sensors: redfishSensors,
};
