/**
 * The API methods behind `skein node bmc`, which configure the management controller (BMC) through which a
 * node can be powered off. They do not run as jobs, because a job would record the password.
 */
import * as z from 'zod';
import { levelHasCommand } from '../../../../config/commands.ts';
import type { Node } from '../../../../config/model.ts';
import { bmcUrl, default_bmc_ports, isSameBmc } from '../../../../config/nodes/bmc.ts';
import { bmc as stored } from '../../../../config/nodes/node-schemas.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { clusterOf, isLost } from '../../../../ops/opcodes/common/lookup.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { needNode, propose } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { bmc_status_timeout_ms } from '../../../local/admin/out-of-band.ts';
import { administers } from '../../access/administration.ts';

const max_ipmi_password_bytes = 20;
const check_timeout_ms = bmc_status_timeout_ms + 5_000;

const params = stored.omit({ ip: true }).extend({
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

/**
 * Checks that the other voters can use the BMC, and returns a warning for each that cannot. They are asked
 * one at a time, because a BMC allows few sessions.
 */
async function checkVoters(
  { state, replica, mesh, node_uuid }: Member,
  target: Node,
): Promise<readonly string[]> {
  const { voters } = replica.status().configuration;
  const warnings: string[] = [];
  for (const { uuid, name, member } of state.list('nodes')) {
    if (!voters.includes(member) || uuid === node_uuid || uuid === target.uuid) continue;
    const problem = await mesh
      .call(member, 'bmc.check', { node: target.uuid }, { timeout_ms: check_timeout_ms })
      .catch((error: Error) => `it could not be asked: ${error.message}`);
    if (problem !== null)
      warnings.push(`node ${name} may be unable to use the BMC when it leads: ${problem}`);
  }
  return warnings;
}

export const bmc_methods = {
  /** Sets a node's BMC. It logs in to the BMC first, and stores nothing if that fails. */
  'node.bmc-set': clusterMethod({
    params,
    access: administers,
    async run(member: Member, asked) {
      const { node: name, port = default_bmc_ports[asked.protocol], ...rest } = asked;
      const given = { ...rest, port };
      const { state, drivers, env } = member;
      await readState(member, false);
      const node = needNode(member, name);
      checkSettings(asked);
      const driver = drivers.power.bmc;
      if (driver === undefined || !levelHasCommand(clusterOf(state).feature_level, 'node-bmc'))
        throw new ApiFailure('refused', 'a BMC needs feature level 6', 'skein cluster upgrade');
      const { bmc, powered } = await driver.discover(given).catch((error: unknown) => {
        if (!(error instanceof DriverError)) throw error;
        const from = state.get('nodes', member.node_uuid)?.name;
        const text = `node ${from} cannot use the BMC ${bmcUrl(given)}: ${error.message}`;
        throw new ApiFailure('refused', text, error.hint || 'check the address, the user and the password');
      });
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
      if (!powered && !mayBeOff(member, needNode(member, node.uuid)))
        throw new ApiFailure(
          'refused',
          `the BMC ${url} reports that its host is off, but node ${node.name} is not known to be off`,
          `check that the BMC belongs to ${node.name}, and set it while that host runs`,
        );
      const sealed = { ...bmc, password: await member.seal(bmc.password) };
      await propose(member, { type: 'node-bmc', time: env.wall_s(), uuid: node.uuid, bmc: sealed });
      return { node: node.name, url, powered, warnings: await checkVoters(member, node) };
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
