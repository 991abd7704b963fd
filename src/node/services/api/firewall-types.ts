/** The answers of the API methods about security groups. */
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

const cause = {
  group: z.string().nullable().describe('Null for a built-in rule'),
  rule: z.string().describe('The rule, or the description of a built-in one'),
};
const warnings = z.array(z.string()).describe('Why the answer is incomplete');
const counter = z.object({
  ...cause,
  action: z.enum(['allow', 'drop']),
  count: z.number().describe('The allowed connections, or the dropped packets'),
});

export const firewall_counters = z.object({ counters: z.array(counter.extend({ nic: z.int() })), warnings });
export type FirewallCounters = Immutable<z.infer<typeof firewall_counters>>;

export const firewall_totals = z.object({
  counters: z.array(counter).describe('Only the rules that have matched'),
  warnings,
});
export type FirewallTotals = Immutable<z.infer<typeof firewall_totals>>;

const dropped_packet = z.object({
  time: z.number().describe('Seconds since 1970'),
  nic: z.int(),
  direction: z.enum(['in', 'out']),
  protocol: z.string().describe('A name, the number of an IP protocol, or an EtherType such as 0x88cc'),
  source_mac: z.string().nullable(),
  source: z.string().nullable(),
  source_port: z.int().nullable(),
  destination: z.string().nullable(),
  destination_port: z.int().nullable(),
  icmp_type: z.string().nullable(),
  ...cause,
});

export const firewall_log = z.object({
  packets: z.array(dropped_packet).describe('The oldest comes first'),
  cursor: z.string().describe('Pass it within 8 seconds to get the next packets'),
  watching: z.boolean().describe('Whether at least one NIC is being watched'),
  warnings,
});
export type FirewallLog = Immutable<z.infer<typeof firewall_log>>;
