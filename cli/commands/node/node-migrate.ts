/**
 * `skein node migrate`: live-migrates the running instances of a node to other nodes, with one job for each
 * instance.
 */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import {
  addMigrationOptions,
  type MigrationOptions,
  migrationParams,
} from '../../options/migration-options.ts';
import { confirm } from '../../runtime/confirm.ts';
import { type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { childJobs, submitJobs } from '../../runtime/submit.ts';

export function describeNodeMigrate(command: Command): Command {
  return addMigrationOptions(command)
    .description('live-migrate a node’s running instances, one job each; `node evacuate` plans them together')
    .argument('<node>');
}

export async function nodeMigrateCommand(
  session: Session,
  name: string,
  options: MigrationOptions,
): Promise<ExitStatus> {
  const op: OpInput = { OP_ID: 'OP_NODE_MIGRATE', node_name: name, ...migrationParams(options) };
  if (session.globals.ganeti && !session.globals.json) {
    const node = await session.queryOne('node', name);
    if (node.pinst_cnt === 0) {
      session.print(`No primary instances on node ${node.name}, exiting.`);
      return exit_status.ok;
    }
  }
  if (!options.force) {
    const node = (await session.queryOne('node', name)).name;
    const rows = await session.query('instance', [], false, ['name', 'pnode', 'admin_state']);
    const up = rows.filter((row) => row.pnode === node && row.admin_state === 'up').map((row) => row.name);
    await confirm(
      session,
      `This will migrate ${up.length === 1 ? '1 instance' : `${up.length} instances`} off node ${node}: ${up.join(', ')}.`,
      up.length === 0,
    );
  }
  return submitJobs(session, [[op]], options, { left: childJobs });
}
