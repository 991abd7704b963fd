/**
 * The command that sets or removes a node's BMC, the management controller that reports and switches the
 * host's power.
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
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
      for (const other of draft.values('nodes'))
        if (bmc && other.bmc && other.uuid !== uuid && isSameBmc(bmc, other.bmc))
          refuse('exists', `${bmcUrl(bmc)} is already the BMC of node ${other.name}`);
      draft.put('nodes', uuid, touched({ ...node, ...(bmc && { bmc }) }, time));
    },
  }),
};
