/** Sends an out-of-band command, such as a power-off, to a node's BMC or to its out-of-band script. */
import { bmcUrl } from '../../../config/nodes/bmc.ts';
import { DriverError } from '../../../drivers/types.ts';
import { bmc_status_timeout_ms, isBmc, type OobRequest, type OobResult, power_requests } from './requests.ts';
import { type PowerWorld, requestVia, throughAnyHost } from './routes.ts';

/** A power cycle takes up to three times its timeout, and each phase can end with a slow request. */
const longestActionMs = (timeout_ms: number): number => 3 * timeout_ms + 120_000;

const onlyReads = ({ command }: OobRequest): boolean => command === 'power-status' || command === 'health';

function namingBmc(url: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof DriverError)) throw error;
    throw new DriverError(error.code, `cannot use the BMC ${url}: ${error.message}`, error.hint);
  };
}

async function askBmc(world: PowerWorld, request: OobRequest, confirm?: () => void): Promise<OobResult> {
  const read = (one: OobRequest) =>
    throughAnyHost(world, one.node, (via) => requestVia(world, via, 'run', one, one.timeout_ms));
  if (onlyReads(request)) return (await read(request)).value;
  // A command is sent through one host only, because a host that fails to answer may still carry it out.
  const { via, value } = await read({ ...request, command: 'power-status' });
  if (!value.ran) return value;
  // Finding a host that reaches the BMC can take over a minute.
  confirm?.();
  return await requestVia(world, via, 'run', request, longestActionMs(request.timeout_ms));
}

/** A script does not say why it has failed, so another host is asked only about this host's own power. */
async function askScript(world: PowerWorld, request: OobRequest): Promise<OobResult> {
  try {
    return await power_requests.run(world, request);
  } catch (error) {
    if (request.node !== world.node_uuid || !onlyReads(request)) throw error;
    const elsewhere = (via: string): Promise<OobResult> =>
      via === world.node_uuid
        ? Promise.reject(error)
        : requestVia(world, via, 'run', request, request.timeout_ms);
    const answer = await throughAnyHost(world, request.node, elsewhere, () => true).catch(() => null);
    if (answer === null) throw error;
    return answer.value;
  }
}

export function outOfBand(world: PowerWorld, request: OobRequest): Promise<OobResult> {
  return isBmc(request.program)
    ? askBmc(world, request).catch(namingBmc(request.program))
    : askScript(world, request);
}

const statusRequest = (node: string, program: string): OobRequest => ({
  node,
  program,
  command: 'power-status',
  boot: null,
  timeout_ms: bmc_status_timeout_ms,
});

function uuidOf({ state }: PowerWorld, node_name: string): string {
  const node = state.list('nodes').find(({ name }) => name === node_name);
  if (node === undefined) throw new DriverError('not-found', `there is no node ${node_name}`);
  return node.uuid;
}

/** Returns whether the node is powered on. Rejects if there is no definite answer. */
export function isPowered(world: PowerWorld, program: string, node_name: string): Promise<boolean> {
  if (!isBmc(program)) return world.drivers.power.isPowered(program, node_name);
  return (async () => {
    const { payload } = await outOfBand(world, statusRequest(uuidOf(world, node_name), program));
    return !(payload !== null && 'powered' in payload && payload.powered === false);
  })();
}

/**
 * Switches off a node that the leader has given up, unless it has booted again by the time a host gets to it.
 * @param confirm Is called just before the command is sent to a BMC, and throws to withhold it.
 */
export async function powerOff(
  world: PowerWorld,
  program: string,
  node_name: string,
  timeout_ms: number,
  confirm: () => void,
): Promise<void> {
  if (!isBmc(program)) {
    await world.drivers.power.outOfBand(program, 'power-off', node_name, timeout_ms);
    return;
  }
  const node = uuidOf(world, node_name);
  const { boot } = world.state.get('nodes', node)!;
  const request = { node, program, command: 'power-off', boot, timeout_ms } as const;
  const { ran } = await askBmc(world, request, confirm).catch(namingBmc(program));
  if (!ran) throw new DriverError('failed', `node ${node_name} has rebooted in the meantime`);
}

/** Returns why this host cannot query the node's BMC by itself, or null if it can. */
export async function bmcProblem(world: PowerWorld, node_uuid: string): Promise<string | null> {
  const bmc = world.state.get('nodes', node_uuid)?.bmc;
  if (bmc === undefined) return 'the BMC was removed in the meantime';
  const url = bmcUrl(bmc);
  return await power_requests
    .run(world, statusRequest(node_uuid, url))
    .catch(namingBmc(url))
    .then(
      () => null,
      (error: Error) =>
        error instanceof DriverError && error.hint ? `${error.message}; ${error.hint}` : error.message,
    );
}
