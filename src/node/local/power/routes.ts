/**
 * Chooses the host through which a BMC is asked. A host often cannot reach its own BMC, because they share a
 * network port, and one host may lack a route to the BMCs that the others have.
 */
import { isUnreached, troubleOf } from '../../../drivers/power/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import type { AskNode } from '../../base/peer-calls.ts';
import { ringAfter } from '../probes/paths/peers.ts';
import {
  identity_timeout_ms,
  isProgramOf,
  power_requests,
  type Relayed,
  type RelayedAnswer,
  type RequestName,
  type RequestParams,
  type RequestResult,
  type RequestWorld,
} from './requests.ts';

export interface PowerWorld extends RequestWorld {
  readonly node_uuid: string;
  readonly ask: AskNode;
}

const max_relays = 2;
const relay_margin_ms = 5_000;

function runHere(world: RequestWorld, { name, params }: Relayed): Promise<unknown> {
  return (power_requests[name] as (world: RequestWorld, params: unknown) => Promise<unknown>)(world, params);
}

/** Makes a request for a peer. A failure of the BMC is an answer, so that it differs from one of the peer. */
export async function serveRelayed(world: RequestWorld, request: Relayed): Promise<RelayedAnswer> {
  if (request.name === 'run' && !isProgramOf(world, request.params.node, request.params.program))
    throw new Error('the BMC or the out-of-band script of that node has changed');
  try {
    return { value: await runHere(world, request) };
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    const { code, message, hint } = error;
    return { failure: { code, message, hint, trouble: troubleOf(error) } };
  }
}

/**
 * Makes a request on the host `via`.
 * @param timeout_ms How long the BMC may take, besides the check of its identity.
 * @throws DriverError for a failure of the BMC, and another error if that host could not be asked
 */
export async function requestVia<N extends RequestName>(
  world: PowerWorld,
  via: string,
  name: N,
  params: RequestParams<N>,
  timeout_ms: number,
): Promise<RequestResult<N>> {
  const request = { name, params } as Relayed;
  if (via === world.node_uuid) return (await runHere(world, request)) as RequestResult<N>;
  const answer = await world.ask(
    via,
    'power.relay',
    request,
    timeout_ms + identity_timeout_ms + relay_margin_ms,
  );
  if ('value' in answer) return answer.value as RequestResult<N>;
  const { code, message, hint, trouble } = answer.failure;
  throw Object.assign(new DriverError(code, message, hint), { trouble });
}

/** The hosts to try, in order. The node itself comes last, and only if it is this host. */
function hostsToTry({ state, node_uuid }: PowerWorld, target: string): readonly string[] {
  const self = state.get('nodes', node_uuid);
  // A node that may become the leader is expected to reach the BMCs, and to have the programs.
  const relays = (self ? ringAfter(self, state.list('nodes')) : [])
    .filter(({ uuid }) => uuid !== target)
    .toSorted((a, b) => Number(b.master_capable) - Number(a.master_capable))
    .slice(0, max_relays)
    .map(({ uuid }) => uuid);
  return target === node_uuid ? [...relays, node_uuid] : [node_uuid, ...relays];
}

/** Whether the failure may be the fault of the host that asked, rather than an answer of the BMC. */
const isFaultOfRoute = (error: unknown): boolean =>
  !(error instanceof DriverError) || error.code === 'missing-program' || isUnreached(error);

/**
 * Makes a request that changes nothing, through one host after another until the BMC answers. Resolves with
 * the answer and with the host that got it.
 */
export async function throughAnyHost<T>(
  world: PowerWorld,
  target: string,
  request: (via: string) => Promise<T>,
  mayWorkElsewhere: (error: unknown) => boolean = isFaultOfRoute,
): Promise<{ readonly via: string; readonly value: T }> {
  const failures: { readonly name: string; readonly error: unknown }[] = [];
  for (const via of hostsToTry(world, target)) {
    try {
      return { via, value: await request(via) };
    } catch (error) {
      if (!mayWorkElsewhere(error)) throw error;
      failures.push({ name: world.state.get('nodes', via)?.name ?? via, error });
    }
  }
  const of_bmc = failures.filter(({ error }) => error instanceof DriverError);
  if (of_bmc.length === 0) throw failures.at(-1)!.error;
  const { code, message, hint } = of_bmc[0]!.error as DriverError;
  throw new DriverError(code, `${message} (asked from ${of_bmc.map(({ name }) => name).join(', ')})`, hint);
}
