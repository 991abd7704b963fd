/** The answers of `firewall.check` and `firewall.status`. */
import * as z from 'zod';
import type { Immutable } from '../../../config/table-schema.ts';

const step = z.object({
  at: z.enum(['out', 'network', 'in']),
  allowed: z.boolean(),
  rule: z
    .object({ group: z.string(), text: z.string() })
    .nullable()
    .describe('The deciding rule, if one matches'),
  reason: z.string(),
});

const path = z.object({
  family: z.enum(['IPv4', 'IPv6']),
  from: z.string().describe('INSTANCE:NIC, or an address'),
  to: z.string(),
  source: z.string().nullable().describe('Null if the NIC has no recorded address'),
  destination: z.string().nullable(),
  allowed: z.boolean(),
  steps: z.array(step),
});

export const firewall_check = z.object({
  allowed: z.boolean().describe('Whether at least one path allows the connection'),
  paths: z.array(path).describe('One for each address family that both ends have'),
});

export type FirewallCheck = Immutable<z.infer<typeof firewall_check>>;

const enforced_nic = z.object({
  instance: z.string(),
  nic: z.int(),
  groups: z.array(z.string()),
  rules: z.int(),
  source_check: z.boolean(),
  problem: z.string().nullable().describe('Why the present configuration is not in force'),
});

export const firewall_status = z.array(
  z.object({
    node: z.string(),
    problems: z.array(z.string()),
    nics: z.array(enforced_nic).nullable().describe('Null if the node did not answer'),
  }),
);

export type FirewallStatus = Immutable<z.infer<typeof firewall_status>>;
