/**
 * The commands that set or remove a node's BMC, the management controller that reports and switches the
 * host's power, and that record the serial numbers by which it is recognized.
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import { command } from '../store/declare-command.ts';
import { touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { bmcUrl, isSameBmc } from './bmc.ts';
import * as schemas from './node-schemas.ts';

export const bmc_commands = {
  /**
   * Two nodes may not share a BMC. Otherwise its report that one node is off could start a failover while the
   * other node's guests still run, so that they would run twice.
   */
  'node-bmc': command({
    level: 6,
    fields: { uuid: is.id, bmc: z.nullable(schemas.bmc) },
    apply(draft, { uuid, bmc, time }): void {
      const { bmc: _former, ...node } = draft.node(uuid);
      if (bmc?.accepted_identity !== undefined)
        checkLevel('the identity of a BMC', draft.cluster().feature_level);
      for (const other of draft.values('nodes'))
        if (bmc && other.bmc && other.uuid !== uuid && isSameBmc(bmc, other.bmc))
          refuse('exists', `${bmcUrl(bmc)} is already the BMC of node ${other.name}`);
      draft.put('nodes', uuid, touched({ ...node, ...(bmc && { bmc }) }, time));
    },
  }),
  /** The node's configuration does not change, so its serial number is not raised. */
  'node-serials': command({
    level: 7,
    fields: { uuid: is.id, serials: schemas.serials },
    apply(draft, { uuid, serials }): void {
      const { serials: _former, ...node } = draft.node(uuid);
      draft.put('nodes', uuid, { ...node, ...(serials.length > 0 && { serials }) });
    },
  }),
};
