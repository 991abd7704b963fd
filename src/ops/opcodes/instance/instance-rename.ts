/**
 * Renames a stopped instance. Its disks stay in the directory with the former name, so no data is moved that
 * could get lost, and the change is a single Raft log entry.
 */

import { usesProviders } from '../../../config/disk-templates.ts';
import { checkInstanceName } from '../../../config/validate.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { name, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { factsOfAny, findInstance, instance_ref, instanceLocks, refOf } from '../common/lookup.ts';
import { checkName, type NameChecks, name_checks } from '../common/name-check.ts';
import { hasWholeExtents } from '../disk/whole-volumes.ts';
import { awaitDown, refuseUnlessDown } from './need-down.ts';

const parse = parser({
  ...instance_ref,
  new_name: name,
  ...name_checks,
});

interface RenameParams extends NameChecks {
  readonly instance: string;
  readonly new_name: string;
}

export const instanceRename: Opcode<RenameParams> = {
  id: 'OP_INSTANCE_RENAME',
  version: 1,
  hooks: instanceHooks('instance-rename', { env: paramEnv({ INSTANCE_NEW_NAME: 'new_name' }) }),
  rights: { kind: 'instance', verb: 'modify', params: ['new_name', 'name_check', 'ip_check'] },
  parse(input) {
    const { instance_name, instance_uuid, new_name, ...checks } = parse(input);
    const wrong = checkInstanceName(new_name);
    if (wrong !== null)
      throw wrongInput(
        `new_name: ${wrong}`,
        because('invalid-parameter', { parameter: 'new_name', problem: wrong }),
      );
    return { instance: refOf('instance_name', instance_name, instance_uuid), new_name, ...checks };
  },
  summary: (given) => summary('OP_INSTANCE_RENAME', given.instance),
  locks: (given, state) => [
    ...instanceLocks(state, given.instance),
    { name: `instance/${given.new_name}`, exclusive: true },
  ],
  async run(ctx: RunContext, { instance, new_name, ...checks }) {
    const { has_os, ...facts } = await ctx.learn('facts', () => {
      const found = factsOfAny(ctx.state, instance);
      refuseUnlessDown(found);
      // Renaming to the current name is allowed. It only runs the rename script of the OS definition again.
      if (new_name !== found.name && findInstance(ctx.state, new_name) !== undefined)
        throw new OpError('OpPrereqError', `instance ${new_name} already exists`, 'already_exists');
      const { os } = ctx.state.get('instances', found.uuid)!;
      return { ...found, has_os: os !== '' && found.disks.length > 0 };
    });
    await checkName(ctx, facts.owner.node, new_name, checks);
    if (!facts.forthcoming) await awaitDown(ctx, facts);
    const { uuid, name: old_name, hypervisor, owner } = facts;
    if (new_name !== old_name)
      await ctx.commit('rename', [
        { type: 'instance-rename', time: ctx.wall(), uuid, if_epoch: owner.epoch, name: new_name },
      ]);
    ctx.pointOfNoReturn();
    if (facts.forthcoming) return new_name;
    const former = { instance: uuid, name: old_name, hypervisor };
    await orWarn(ctx, 'the logs and sockets with the old name could not be removed', () =>
      ctx.step('clear', owner.node, 'instance.cleanup', former),
    );
    for (const { template, spec } of facts.disks)
      if (hasWholeExtents(template, spec) || usesProviders(template))
        await orWarn(ctx, `the volume of disk ${spec.index} still has the old name in its tag`, () =>
          ctx.step(`tag-${spec.index}`, owner.node, 'disk.tag', { disk: spec.uuid }),
        );
    if (has_os) await runRenameScript(ctx, uuid, owner.node, old_name);
    return new_name;
  },
};

export function runRenameScript(
  ctx: RunContext,
  uuid: string,
  node: string,
  old_name: string,
): Promise<void> {
  // The script is skipped for an instance of a project (a tenant). It would mount, as root on the host, a
  // file system that the project's users control.
  if (ctx.state.get('instances', uuid)?.project !== undefined)
    return ctx.log(
      'the OS rename script does not run for an instance of a project; set the host name in the guest',
    );
  return orWarn(ctx, 'the OS rename script failed', () =>
    ctx.step('tell-os', node, 'os.rename', { instance: uuid, old_name }),
  );
}

/**
 * Turns a failure into a warning. As in Ganeti, the instance keeps its new name even if its host or the OS
 * rename script fails.
 */
async function orWarn(ctx: RunContext, what: string, act: () => Promise<unknown>): Promise<void> {
  try {
    await act();
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    await ctx.log(`the instance was renamed, but ${what}: ${error.message}`, 'warning');
  }
}
