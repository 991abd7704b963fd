/**
 * Hands one instance over to a paired cluster (the other site) in a planned move, which is called a switch.
 * It stops the guest, sends its last changes and demotes it to a standby (a stopped copy), all under the
 * instance's lock. The instance stays marked as up until the demotion, so that automatic repair interrupts
 * this job and restarts the guest if its host fails.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { integer, name, nullable, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { type InstanceFacts, instanceFacts, instanceLocks } from '../common/lookup.ts';
import { stopGuest } from '../instance/instance-steps.ts';
import { awaitDown } from '../instance/need-down.ts';
import { wrongState } from './chosen.ts';
import { sendPoint } from './replica-send.ts';

export const shutdown_timeout = optional(integer(0, 3_000), 120);

const parse = parser({
  instance_name: name,
  shutdown_timeout,
  /**
   * The ID of the parent switch job. The other site learns of the handover only when that job announces it,
   * or has ended.
   */
  switch_job: nullable(integer(1, Number.MAX_SAFE_INTEGER)),
});

/** How long to wait for the other site to become ready while the guest is down. */
const wait_s = 60;

/**
 * Contacts the other site now, so that both sites tell each other their roles. Resolves to null if the site
 * has answered, and otherwise to the problem.
 */
export const contactSite = (ctx: RunContext, site: string): Promise<string | null> =>
  ctx.ports.sites?.contact(site) ?? Promise.resolve('there is no link');

export async function needAnswer(ctx: RunContext, site: string): Promise<void> {
  if (ctx.state.get('sites', site)?.paused) throw wrongState(`replication with site ${site} is paused`);
  // The contact is tried twice, because the first try may share a connection attempt that began while the
  // link was still down.
  const problem = (await contactSite(ctx, site)) && (await contactSite(ctx, site));
  if (problem !== null) throw wrongState(`a switch needs an answer from site ${site}: ${problem}`);
}

async function checkedFacts(ctx: RunContext, instance_name: string): Promise<InstanceFacts> {
  const { uuid } = instanceFacts(ctx.state, instance_name);
  const replica = ctx.state.get('site_replicas', uuid);
  if (!replica?.schedule) throw wrongState(`instance ${instance_name} is not replicated`);
  await needAnswer(ctx, replica.site);
  if (ctx.state.get('site_replicas', uuid)?.role !== 'primary')
    throw wrongState(`this site is not the primary of instance ${instance_name}`);
  const facts = instanceFacts(ctx.state, uuid);
  if (facts.node_offline) throw wrongState(`node ${facts.node_name} is marked offline`);
  return facts;
}

/** Shuts the guest down. A rollback starts it again. */
async function shutDown(
  ctx: RunContext,
  facts: InstanceFacts,
  timeout_s: number,
  stop_token: string,
): Promise<{ ran: boolean; killed: boolean }> {
  const { uuid: instance, hypervisor, owner } = facts;
  const { runs } = await ctx.step('runs', owner.node, 'instance.state', { instance, hypervisor });
  const began_s = await ctx.time();
  if (!(await stopGuest(ctx, facts, timeout_s, runs ? owner.epoch : null, stop_token)))
    throw new OpError(
      'OpExecError',
      `node ${facts.node_name} was lost during the shutdown`,
      'environment_error',
    );
  const killed = await ctx.learn('killed', () => runs && ctx.wall() - began_s >= timeout_s);
  await awaitDown(ctx, facts);
  return { ran: runs, killed };
}

export const replicaHandover: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_REPLICA_HANDOVER',
  version: 1,
  hooks: instanceHooks('instance-stop', {
    env: paramEnv({ TIMEOUT: 'shutdown_timeout' }, { shutdown_timeout: 120 }),
  }),
  rights: 'internal',
  parse,
  summary: ({ instance_name }) => summary('OP_REPLICA_HANDOVER', instance_name),
  locks: ({ instance_name }, state) => instanceLocks(state, instance_name),
  async run(ctx: RunContext, given) {
    const facts = await ctx.learn('facts', () => checkedFacts(ctx, given.instance_name));
    const stop_token = await ctx.uuid('stop-token');
    const { ran, killed } = await shutDown(ctx, facts, given.shutdown_timeout, stop_token);
    const { id: point, live } = await sendPoint(ctx, facts.uuid, 'last', { wait_s, stop_token });
    if (live)
      throw new OpError(
        'OpExecError',
        `instance ${facts.name} was running during its last transfer`,
        'wrong_state',
      );
    await ctx.commit('demote', [
      {
        type: 'replica-hand-over',
        time: ctx.wall(),
        instance: facts.uuid,
        if_epoch: facts.owner.epoch,
        point,
        start: ran || facts.admin_state === 'up',
        switch_job: given.switch_job,
      },
    ]);
    ctx.pointOfNoReturn();
    return { point, killed };
  },
};
