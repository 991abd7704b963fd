/** Moves an instance, with its disks and snapshots, into a project (a tenant) or out of one. */

import { nicLink } from '../../../config/firewall/nic-link.ts';
import { withSourceCheck } from '../../../config/projects/boundaries.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, type Parsed, parser, text, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { groupOfNode, instanceLocks, needInstance } from '../common/lookup.ts';
import { awaitEnforcement, nicEnforcers } from '../firewall/enforcement.ts';
import { commitPlanned } from './project-spec.ts';

const params = { instance_name: name, project: text };

export const instanceSetProject: Opcode<Parsed<typeof params>> = {
  id: 'OP_INSTANCE_SET_PROJECT',
  version: 1,
  rights: 'cluster',
  parse: parser(params),
  summary: (given) => summary('OP_INSTANCE_SET_PROJECT', given.instance_name),
  locks: (given, state) => instanceLocks(state, given.instance_name),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const project = given.project || null;
    const plan = await ctx.learn('instance', () => {
      const instance = needInstance(ctx.state, given.instance_name);
      const nics = project === null ? instance.nics : instance.nics.map(withSourceCheck);
      const group = groupOfNode(ctx.state, instance.owner.node);
      const { uuid, name, owner, hypervisor, disk_template } = instance;
      const links = nics.map((nic) => nicLink(ctx.state, nic, group));
      const check = { hypervisor, disk_template, os: '', memory_mib: 0, hvparams: {}, nics: links };
      return { uuid, name, node: owner.node, check, ...nicEnforcers(ctx.state, instance, nics) };
    });
    // In a project, each NIC gets a source check: a packet filter that lets it send only from its own
    // addresses. The host must support such filters, or the guest could not start again.
    if (plan.enforcers !== undefined) {
      const answer = await ctx.step('check', plan.node, 'node.check', plan.check, { tolerate_lost: true });
      if (answer?.problems.length)
        throw wrongInput(`instance ${plan.name} cannot get source checks: ${answer.problems.join('; ')}`);
    }
    await commitPlanned(ctx, (time) => ({ type: 'instance-project', time, uuid: plan.uuid, project }));
    await awaitEnforcement(ctx, plan);
    return null;
  },
};
