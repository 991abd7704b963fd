/** Declares the table of the replicated state that holds security groups. */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';

export const firewall_tables = {
  /** The key is the name. */
  security_groups: table<SecurityGroup>({ level: 4, limit: 1_000, what: 'security groups' }),
};

export interface SecurityGroup extends Stamps {
  readonly uuid: string;
  readonly name: string;
  /** The name of the project that owns it. */
  readonly project?: string;
  readonly description: string;
  /** Rules as `ruleText` spells them. Their order has no meaning. */
  readonly allow: readonly string[];
  /** The rules that drop traffic. They take precedence over the `allow` rules of all of a NIC's groups. */
  readonly drop: readonly string[];
}
