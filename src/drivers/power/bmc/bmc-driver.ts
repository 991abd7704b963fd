/**
 * Controls a BMC (a server's management controller) that speaks IPMI or Redfish. A host is reported as off
 * only if its BMC has said so after a successful login. Any unclear result is an error.
 */
import { lookup } from 'node:dns/promises';
import { requireProgram } from '../../process/program-path.ts';
import { DriverError } from '../../types.ts';
import { type BmcDriver, type BmcLogin, bmc_programs, type PowerAction, troubleOf } from '../types.ts';
import { ipmi, usual_ciphers } from './ipmi.ts';
import { retrying } from './patience.ts';
import type { BmcProtocol } from './protocol.ts';
import { findSystem, redfish } from './redfish.ts';
import { cyclePower, type PowerSwitch, switchPower } from './switch-power.ts';

const protocols: Readonly<Record<BmcLogin['protocol'], BmcProtocol>> = { ipmi, redfish };

const login_timeout_ms = 10_000;

async function using<T>(
  { protocol }: Pick<BmcLogin, 'protocol'>,
  work: (protocol: BmcProtocol) => Promise<T>,
): Promise<T> {
  for (const program of bmc_programs[protocol]) await requireProgram(program);
  return await work(protocols[protocol]).catch((error: Error) => {
    throw error instanceof DriverError ? error : new DriverError('failed', error.message);
  });
}

/** A BMC that cannot be reached is not asked again, so that the caller can soon try another host. */
function reading<T>(
  read: (protocol: BmcProtocol) => (bmc: BmcLogin, timeout_ms: number) => Promise<T>,
): (bmc: BmcLogin, timeout_ms: number) => Promise<T> {
  return (bmc, timeout_ms) =>
    using(bmc, (protocol) => retrying(['busy'], timeout_ms, (left_ms) => read(protocol)(bmc, left_ms)));
}

const powerState = reading(({ powerState }) => powerState);

/** A host that is only about to go off may still run its guests. */
const isPowered = async (bmc: BmcLogin, timeout_ms: number): Promise<boolean> =>
  (await powerState(bmc, timeout_ms)) !== 'off';

function act(bmc: BmcLogin, action: PowerAction, timeout_ms: number): Promise<void> {
  return using(bmc, (protocol) => {
    const power: PowerSwitch = {
      read: (limit_ms) => protocol.powerState(bmc, limit_ms),
      send: (wanted, limit_ms) => protocol.sendPower(bmc, wanted, limit_ms),
    };
    if (action === 'power-cycle') return cyclePower(power, timeout_ms);
    return switchPower(power, action === 'power-on' ? 'on' : 'off', timeout_ms);
  });
}

async function candidatesOf(given: Omit<BmcLogin, 'ip'>): Promise<readonly BmcLogin[]> {
  const { address: ip } = await lookup(given.host).catch(() => {
    throw new DriverError('not-found', `the name ${given.host} cannot be resolved`);
  });
  const bmc = { ...given, ip };
  if (bmc.protocol === 'redfish')
    return [{ ...bmc, system: await reading(() => findSystem)(bmc, login_timeout_ms) }];
  return bmc.cipher === undefined ? usual_ciphers.map((cipher) => ({ ...bmc, cipher })) : [bmc];
}

async function discover(given: Omit<BmcLogin, 'ip'>): ReturnType<BmcDriver['discover']> {
  let refusal: unknown;
  for (const bmc of await candidatesOf(given)) {
    try {
      return { bmc, powered: await isPowered(bmc, login_timeout_ms) };
    } catch (error) {
      // Try the next cipher suite only if this one may have been the problem. Further logins with a wrong
      // password would only count towards a lockout.
      if (troubleOf(error) !== 'cipher') throw error;
      refusal = error;
    }
  }
  throw refusal;
}

export const bmc_driver: BmcDriver = {
  discover,
  isPowered,
  act,
  systemUuid: reading(({ systemUuid }) => systemUuid),
  serials: reading(({ serials }) => serials),
  sensors: reading(({ sensors }) => sensors),
};
