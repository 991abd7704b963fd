/**
 * Sends an out-of-band command, such as a power-off, to a node's management controller (BMC) or to its
 * out-of-band script. The parameter `program` is either the URL of the BMC or the path of the script, as
 * `oobProgram` returns it.
 */
import type { StateView } from '../../../config/api.ts';
import { bmcUrl } from '../../../config/nodes/bmc.ts';
import type { OobCommand, OobPayload, PowerDriver } from '../../../drivers/power/types.ts';
import { DriverError } from '../../../drivers/types.ts';

export interface OutOfBandWorld {
  readonly state: StateView;
  readonly drivers: { readonly power: PowerDriver };
  unseal(sealed: string): string;
}

/** The timeout for reading the power state. It is short because a failover may be waiting for the answer. */
export const bmc_status_timeout_ms = 10_000;

const isBmc = (program: string): boolean => /^(ipmi|redfish):/.test(program);

async function askBmc(
  { state, drivers, unseal }: OutOfBandWorld,
  url: string,
  command: OobCommand,
  node_name: string,
  timeout_ms: number,
): Promise<OobPayload> {
  const bmc = state.list('nodes').find(({ name }) => name === node_name)?.bmc;
  if (bmc === undefined || bmcUrl(bmc) !== url || drivers.power.bmc === undefined)
    throw new DriverError(
      'not-found',
      `${url} is not the BMC of node ${node_name}`,
      'skein node bmc set --help',
    );
  try {
    return await drivers.power.bmc.run({ ...bmc, password: unseal(bmc.password) }, command, timeout_ms);
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    throw new DriverError(error.code, `cannot use the BMC ${url}: ${error.message}`, error.hint);
  }
}

export function outOfBand(
  world: OutOfBandWorld,
  program: string,
  command: OobCommand,
  node_name: string,
  timeout_ms: number,
): Promise<OobPayload> {
  if (isBmc(program)) return askBmc(world, program, command, node_name, timeout_ms);
  return world.drivers.power.outOfBand(program, command, node_name, timeout_ms);
}

/** Returns whether the node is powered on. Rejects within 10 s if there is no definite answer. */
export function isPowered(world: OutOfBandWorld, program: string, node_name: string): Promise<boolean> {
  if (!isBmc(program)) return world.drivers.power.isPowered(program, node_name);
  return askBmc(world, program, 'power-status', node_name, bmc_status_timeout_ms).then(
    (answer) => !(answer !== null && 'powered' in answer && answer.powered === false),
  );
}

/** Returns why this host cannot query the node's BMC, or null if it can. */
export async function bmcProblem(world: OutOfBandWorld, node_uuid: string): Promise<string | null> {
  const node = world.state.get('nodes', node_uuid);
  if (node?.bmc === undefined) return 'the BMC was removed in the meantime';
  return await isPowered(world, bmcUrl(node.bmc), node.name).then(
    () => null,
    (error: Error) =>
      error instanceof DriverError && error.hint ? `${error.message}; ${error.hint}` : error.message,
  );
}
