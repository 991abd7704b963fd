/**
 * The API methods behind `skein node bmc`, which configure the management controller (BMC) through which a
 * node can be powered off. They do not run as jobs, because a job would record the password.
 */
import * as z from 'zod';
import { levelHasCommand } from '../../../../config/commands.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Node } from '../../../../config/model.ts';
import { bmcUrl, default_bmc_ports, isSameBmc } from '../../../../config/nodes/bmc.ts';
import { bmc as stored } from '../../../../config/nodes/node-schemas.ts';
import type { Bmc } from '../../../../config/nodes/tables.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { clusterOf, isLost } from '../../../../ops/opcodes/common/lookup.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { needNode, propose } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { askThrough } from '../../../base/typed-mesh.ts';
import { identityText, wrongBmc } from '../../../local/power/bmc-identity.ts';
import { bmcProblem } from '../../../local/power/out-of-band.ts';
import {
  bmc_status_timeout_ms,
  identity_timeout_ms,
  type RequestResult,
} from '../../../local/power/requests.ts';
import { type PowerWorld, requestVia, throughAnyHost } from '../../../local/power/routes.ts';
import { administers } from '../../access/administration.ts';

const max_ipmi_password_bytes = 20;
const check_timeout_ms = bmc_status_timeout_ms + identity_timeout_ms + 5_000;
/** This allows for two cipher suites, or for the list of systems. */
const discover_timeout_ms = 2 * bmc_status_timeout_ms;

const params = stored.omit({ ip: true, accepted_identity: true }).extend({
  accept_identity: z.boolean().optional(),
  node: z.string().min(1).max(255),
  port: stored.shape.port.optional(),
  password: z.string().regex(/^\P{Cc}{1,128}$/u, 'expected 1 to 128 characters, and no control characters'),
});

function checkSettings({ protocol, password, cipher, system, fingerprint }: z.infer<typeof params>): void {
  if (protocol === 'redfish' && cipher !== undefined)
    throw new ApiFailure('invalid', 'only IPMI has a cipher suite');
  if (protocol === 'redfish') return;
  if (system !== undefined || fingerprint !== undefined)
    throw new ApiFailure('invalid', 'only Redfish has a certificate and the path of a system');
  if (Buffer.byteLength(password) > max_ipmi_password_bytes)
    throw new ApiFailure('invalid', `an IPMI password has at most ${max_ipmi_password_bytes} bytes`);
}

/**
 * Returns whether it is safe to accept a BMC that reports its host as off. The BMC of a wrong host that says
 * "off" must not cause a failover of guests that may still be running.
 */
function mayBeOff({ state }: Member, node: Node): boolean {
  return (
    isLost(node) &&
    (node.word?.boot === node.boot || state.find('instances', `owner ${node.uuid}`).length === 0)
  );
}

function powerWorldOf(member: Member): PowerWorld {
  const { state, drivers, mesh, node_uuid } = member;
  return { state, drivers, node_uuid, unseal: (text) => member.unseal(text), ask: askThrough(mesh, state) };
}

/**
 * Checks that the other voters can use the BMC, and returns a warning for each that cannot. They are asked
 * one at a time, because a BMC allows few sessions.
 */
async function checkVoters(member: Member, target: Node, has_worked: string): Promise<readonly string[]> {
  const world = powerWorldOf(member);
  const { voters } = member.replica.status().configuration;
  const warnings: string[] = [];
  for (const { uuid, name, member: id } of member.state.list('nodes')) {
    if (!voters.includes(id) || uuid === has_worked || uuid === target.uuid) continue;
    const asked =
      uuid === member.node_uuid
        ? bmcProblem(world, target.uuid)
        : world.ask(uuid, 'bmc.check', { node: target.uuid }, check_timeout_ms);
    const problem = await asked.catch((error: Error) => `it could not be asked: ${error.message}`);
    if (problem !== null)
      warnings.push(`node ${name} may be unable to use the BMC when it leads: ${problem}`);
  }
  return warnings;
}

type Discovered = RequestResult<'discover'> & { readonly via: string };

async function discover(member: Member, node: Node, given: Omit<Bmc, 'ip'>): Promise<Discovered> {
  const world = powerWorldOf(member);
  try {
    const { via, value } = await throughAnyHost(world, node.uuid, (host) =>
      requestVia(world, host, 'discover', { node: node.uuid, given }, discover_timeout_ms),
    );
    return { ...value, via };
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    const text = `cannot use the BMC ${bmcUrl(given)}: ${error.message}`;
    throw new ApiFailure('refused', text, error.hint || 'check the address, the user and the password');
  }
}

/**
 * Refuses the BMC of another machine. Returns what to store if the administrator has accepted a difference.
 */
function acceptedIdentity(
  { state }: Member,
  node: Node,
  { bmc, identity, verdict }: Discovered,
  is_accepted: boolean,
): Pick<Bmc, 'accepted_identity'> {
  const wrong = wrongBmc(node.name, verdict);
  if (wrong === null) return {};
  if (!is_accepted || verdict.type !== 'differs')
    throw new ApiFailure('refused', `cannot use the BMC ${bmcUrl(bmc)}: ${wrong.text}`, wrong.remedy);
  if (!levelHas(clusterOf(state).feature_level, 'the identity of a BMC'))
    throw new ApiFailure('refused', '--accept-identity needs feature level 7', 'skein cluster upgrade');
  return { accepted_identity: identityText(identity) };
}

export const bmc_methods = {
  /** Sets a node's BMC. It logs in to the BMC first, and stores nothing if that fails. */
  'node.bmc-set': clusterMethod({
    params,
    access: administers,
    async run(member: Member, asked) {
      const {
        node: name,
        port = default_bmc_ports[asked.protocol],
        accept_identity = false,
        ...rest
      } = asked;
      const given = { ...rest, port };
      const { state, drivers, env } = member;
      await readState(member, false);
      const node = needNode(member, name);
      checkSettings(asked);
      if (drivers.power.bmc === undefined || !levelHasCommand(clusterOf(state).feature_level, 'node-bmc'))
        throw new ApiFailure('refused', 'a BMC needs feature level 6', 'skein cluster upgrade');
      const found = await discover(member, node, { ...given, password: await member.seal(given.password) });
      const { bmc, powered, verdict } = found;
      const url = bmcUrl(bmc);
      const twin = state
        .list('nodes')
        .find((one) => one.uuid !== node.uuid && one.bmc && isSameBmc(one.bmc, bmc));
      if (twin)
        throw new ApiFailure(
          'refused',
          `${url} is already the BMC of node ${twin.name}`,
          'skein node list -o name,bmc',
        );
      const accepted = acceptedIdentity(member, node, found, accept_identity);
      if (!powered && !mayBeOff(member, needNode(member, node.uuid)))
        throw new ApiFailure(
          'refused',
          `the BMC ${url} reports that its host is off, but node ${node.name} is not known to be off`,
          `check that the BMC belongs to ${node.name}, and set it while that host runs`,
        );
      await propose(member, {
        type: 'node-bmc',
        time: env.wall_s(),
        uuid: node.uuid,
        bmc: { ...bmc, ...accepted },
      });
      const is_confirmed = verdict.type === 'confirmed';
      return {
        node: node.name,
        url,
        powered,
        is_confirmed,
        warnings: await checkVoters(member, node, found.via),
      };
    },
  }),
  'node.bmc-remove': clusterMethod({
    params: z.object({ node: z.string().min(1).max(255) }),
    access: administers,
    async run(member: Member, given) {
      await readState(member, false);
      const { uuid, name, bmc } = needNode(member, given.node);
      if (bmc === undefined)
        throw new ApiFailure('not-found', `node ${name} has no BMC`, 'skein node list -o name,bmc');
      await propose(member, { type: 'node-bmc', time: member.env.wall_s(), uuid, bmc: null });
      return null;
    },
  }),
};
