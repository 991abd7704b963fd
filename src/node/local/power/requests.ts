/**
 * The requests that this host makes of another node's BMC or out-of-band script, for itself or for a peer
 * (routes.ts). A BMC's answer counts only if the BMC does not prove to be that of another machine.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { bmcUrl } from '../../../config/nodes/bmc.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import type {
  BmcDriver,
  BmcLogin,
  BmcTrouble,
  OobCommand,
  OobPayload,
  PowerDriver,
  Sensor,
} from '../../../drivers/power/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { clusterOf, needGroup } from '../../../ops/opcodes/common/lookup.ts';
import { bmc_identity_item } from '../../../text/terms.ts';
import {
  type BmcIdentity,
  type IdentityVerdict,
  judgeIdentity,
  needsSerials,
  wrongBmc,
} from './bmc-identity.ts';

export interface RequestWorld {
  readonly state: StateView;
  readonly drivers: { readonly power: PowerDriver };
  unseal(sealed: string): string;
}

export interface OobRequest {
  readonly node: string;
  /** The URL of the BMC or the path of the script, as `oobProgram` returns it. */
  readonly program: string;
  readonly command: OobCommand;
  /** If the node has booted since this boot, nothing is done. Null means that the command always runs. */
  readonly boot: number | null;
  readonly timeout_ms: number;
}

export interface OobResult {
  readonly ran: boolean;
  readonly payload: OobPayload;
}

export interface Identified {
  readonly identity: BmcIdentity;
  readonly verdict: IdentityVerdict;
}

export interface Inspected {
  readonly verdict: IdentityVerdict;
  /** It is empty if the BMC is that of another machine. */
  readonly sensors: readonly Sensor[];
}

/** The timeout for one reading. It is short because a failover may be waiting for the answer. */
export const bmc_status_timeout_ms = 10_000;
/** The longest time that the check of a BMC's identity adds to a request. */
export const identity_timeout_ms = 2 * bmc_status_timeout_ms;

export const isBmc = (program: string): boolean => /^(ipmi|redfish):/.test(program);

function nodeOf({ state }: RequestWorld, uuid: string): Node {
  const node = state.get('nodes', uuid);
  if (node === undefined)
    throw new DriverError('not-found', `node ${uuid} is no longer in the configuration`);
  return node;
}

function driverOf({ drivers }: RequestWorld): BmcDriver {
  if (drivers.power.bmc === undefined) throw new DriverError('unsupported', 'this host cannot use BMCs');
  return drivers.power.bmc;
}

function loginOf({ unseal }: RequestWorld, { name, bmc }: Node, url: string): BmcLogin {
  if (bmc === undefined || bmcUrl(bmc) !== url)
    throw new DriverError('not-found', `it is not the BMC of node ${name}`, 'skein node bmc set --help');
  return { ...bmc, password: unseal(bmc.password) };
}

async function identify(world: RequestWorld, node: Node, bmc: BmcLogin): Promise<Identified> {
  const driver = driverOf(world);
  const judge = (identity: BmcIdentity): Identified => ({
    identity,
    verdict: judgeIdentity(world.state.list('nodes'), node, identity, bmc.accepted_identity),
  });
  const uuid = await driver.systemUuid(bmc, bmc_status_timeout_ms);
  const by_uuid = judge({ uuid, serials: [] });
  if (!needsSerials(node, by_uuid.verdict)) return by_uuid;
  return judge({ uuid, serials: await driver.serials(bmc, bmc_status_timeout_ms) });
}

async function askBmc(world: RequestWorld, node: Node, request: OobRequest): Promise<OobResult> {
  const { program, command, timeout_ms } = request;
  const driver = driverOf(world);
  const bmc = loginOf(world, node, program);
  const { verdict } = await identify(world, node, bmc);
  const wrong = wrongBmc(node.name, verdict);
  if (wrong !== null) throw new DriverError('invalid', `${wrong.text}; ${wrong.remedy}`);
  if (command === 'power-status')
    return { ran: true, payload: { powered: await driver.isPowered(bmc, timeout_ms) } };
  if (command === 'health') {
    const sensors = (await driver.sensors(bmc, timeout_ms)).map(({ name, state }) => [name, state] as const);
    return {
      ran: true,
      payload: [...sensors, [bmc_identity_item, verdict.type === 'confirmed' ? 'OK' : 'UNKNOWN']],
    };
  }
  if (hasRebooted(world, request)) return { ran: false, payload: null };
  await driver.act(bmc, command, timeout_ms);
  return { ran: true, payload: null };
}

const hasRebooted = (world: RequestWorld, { node, boot }: OobRequest): boolean =>
  boot !== null && nodeOf(world, node).boot > boot;

async function run(world: RequestWorld, request: OobRequest): Promise<OobResult> {
  const { program, command, timeout_ms } = request;
  const node = nodeOf(world, request.node);
  if (hasRebooted(world, request)) return { ran: false, payload: null };
  if (isBmc(program)) return await askBmc(world, node, request);
  return { ran: true, payload: await world.drivers.power.outOfBand(program, command, node.name, timeout_ms) };
}

/**
 * Logs in to a BMC that is about to be set. Its password stays encrypted, in the request and in the result.
 */
async function discover(
  world: RequestWorld,
  { node, given }: { readonly node: string; readonly given: Omit<BmcLogin, 'ip'> },
): Promise<Identified & { readonly bmc: BmcLogin; readonly powered: boolean }> {
  const { bmc, powered } = await driverOf(world).discover({
    ...given,
    password: world.unseal(given.password),
  });
  const identified = await identify(world, nodeOf(world, node), bmc);
  return { ...identified, bmc: { ...bmc, password: given.password }, powered };
}

async function inspect(
  world: RequestWorld,
  { node: uuid, program, timeout_ms }: Pick<OobRequest, 'node' | 'program' | 'timeout_ms'>,
): Promise<Inspected> {
  const node = nodeOf(world, uuid);
  const bmc = loginOf(world, node, program);
  const { verdict } = await identify(world, node, bmc);
  const is_wrong = wrongBmc(node.name, verdict) !== null;
  return { verdict, sensors: is_wrong ? [] : await driverOf(world).sensors(bmc, timeout_ms) };
}

export const power_requests = { run, discover, inspect };

export type RequestName = keyof typeof power_requests;
export type RequestParams<N extends RequestName> = Parameters<(typeof power_requests)[N]>[1];
export type RequestResult<N extends RequestName> = Awaited<ReturnType<(typeof power_requests)[N]>>;

export type Relayed = {
  [N in RequestName]: { readonly name: N; readonly params: RequestParams<N> };
}[RequestName];

export type RelayedAnswer =
  | { readonly value: unknown }
  | {
      readonly failure: Pick<DriverError, 'code' | 'message' | 'hint'> & {
        readonly trouble: BmcTrouble | null;
      };
    };

/** Returns whether the program is still the one that is set for the node. */
export function isProgramOf(world: RequestWorld, node_uuid: string, program: string): boolean {
  const { state } = world;
  const node = nodeOf(world, node_uuid);
  return oobProgram(fillNdParams(clusterOf(state), needGroup(state, node.group), node), node) === program;
}
