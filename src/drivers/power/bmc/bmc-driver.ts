/**
 * Implements Ganeti's out-of-band commands for a BMC (a server's management controller) that speaks IPMI or
 * Redfish. A host is reported as off only if its BMC has said so after a successful login. Any unclear result
 * is an error. Programs get the password through their standard input or environment, never as an argument.
 */
import { lookup } from 'node:dns/promises';
import { requireProgram } from '../../process/program-path.ts';
import { steadyMs } from '../../process/steady-clock.ts';
import { DriverError } from '../../types.ts';
import { type BmcDriver, type BmcLogin, bmc_programs, type OobCommand, type OobPayload } from '../types.ts';
import type { FenceAction } from './fence-agent.ts';
import { ipmiHealth, ipmiPower, usual_ciphers } from './ipmi.ts';
import { findSystem, redfishHealth, redfishPower } from './redfish.ts';

const login_timeout_ms = 10_000;

function asDriverError(error: Error): never {
  throw error instanceof DriverError ? error : new DriverError('failed', error.message);
}

/** @param work_dir a private directory in which programs may run */
export function createBmcDriver(work_dir: string): BmcDriver {
  const power = (bmc: BmcLogin, action: FenceAction, timeout_ms: number): Promise<boolean> =>
    bmc.protocol === 'ipmi'
      ? ipmiPower(bmc, action, timeout_ms, work_dir)
      : redfishPower(bmc, action, timeout_ms);

  async function run(bmc: BmcLogin, command: OobCommand, timeout_ms: number): Promise<OobPayload> {
    for (const program of bmc_programs[bmc.protocol]) await requireProgram(program);
    if (command === 'health')
      return await (bmc.protocol === 'ipmi' ? ipmiHealth : redfishHealth)(bmc, timeout_ms);
    if (command === 'power-status') return { powered: await power(bmc, 'status', timeout_ms) };
    const deadline_ms = steadyMs() + timeout_ms;
    // A power cycle is done as "off" and then "on", because the fence agents' own "reboot" reports success
    // even if the host stays off.
    if (command !== 'power-on') await power(bmc, 'off', timeout_ms);
    if (command !== 'power-off')
      await power(bmc, 'on', Math.max(login_timeout_ms, Math.round(deadline_ms - steadyMs())));
    return null;
  }

  async function candidatesOf(given: Omit<BmcLogin, 'ip'>): Promise<readonly BmcLogin[]> {
    const { address: ip } = await lookup(given.host).catch(() => {
      throw new DriverError('not-found', `the name ${given.host} cannot be resolved`);
    });
    const bmc = { ...given, ip };
    if (bmc.protocol === 'redfish') return [{ ...bmc, system: await findSystem(bmc, login_timeout_ms) }];
    return bmc.cipher === undefined ? usual_ciphers.map((cipher) => ({ ...bmc, cipher })) : [bmc];
  }

  async function discover(given: Omit<BmcLogin, 'ip'>): ReturnType<BmcDriver['discover']> {
    for (const program of bmc_programs[given.protocol]) await requireProgram(program);
    let refusal: unknown;
    for (const bmc of await candidatesOf(given)) {
      try {
        return { bmc, powered: await power(bmc, 'status', login_timeout_ms) };
      } catch (error) {
        // Try the next cipher suite only if this one may have been the problem. Further logins with a wrong
        // password would only count towards a lockout.
        if (!(error instanceof DriverError) || error.code !== 'unsupported') throw error;
        refusal = error;
      }
    }
    throw refusal;
  }

  return {
    run: (...args) => run(...args).catch(asDriverError),
    discover: (given) => discover(given).catch(asDriverError),
  };
}
