/**
 * Translates Ganeti's disk template names in jobs. Unless the cluster has real DRBD enabled, `drbd` means
 * Skein's `mirror`.
 */
import { type DrbdSetting, fromGanetiTemplate } from '../../src/config/disk-templates.ts';
import { mayUseAlias, withOwnTemplates } from '../../src/config/disks/template-aliases.ts';
import type { OpInput } from '../../src/config/model.ts';
import { usageError } from '../runtime/exit-status.ts';
import { readableRows } from '../runtime/readable-rows.ts';
import type { Session } from '../runtime/session.ts';

type Jobs = readonly (readonly OpInput[])[];

/**
 * Translates Ganeti's template names for the `gnt-*` programs and for `batch-create` files. With `skein -t`,
 * Ganeti's name is refused with an error that gives Skein's name.
 */
export async function jobsWithOwnTemplates(session: Session, jobs: Jobs): Promise<Jobs> {
  if (!jobs.flat().some(mayUseAlias)) return jobs;
  const [row] = await readableRows(session.query('cluster', [], false));
  // A caller of the remote API may lack the right to read the cluster's settings. The jobs are then left
  // unchanged, and the job itself reports whether the template is enabled.
  if (row === undefined && session.remote) return jobs;
  const cluster: DrbdSetting = { drbd_enabled: row?.['drbd_enabled'] === true };
  return jobs.map((ops) =>
    ops.map((op) => {
      if (session.globals.ganeti || op.OP_ID === 'OP_INSTANCE_MULTI_ALLOC')
        return withOwnTemplates(op, cluster);
      const name = op['disk_template'];
      const own = fromGanetiTemplate(name, cluster);
      if (own === name) return op;
      throw usageError(`-t: Ganeti’s disk template ${name} is called ${own} in Skein`, `-t ${own}`);
    }),
  );
}
