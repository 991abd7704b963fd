/**
 * The services of a network (filters, DHCP and NAT), and the CLI options and opcode parameters that change
 * them.
 */

export interface Services {
  readonly firewall: readonly string[];
  readonly source_check: boolean;
  readonly dhcp: boolean;
  readonly dns_servers: readonly string[];
  /** Null stands for the default, as it does for `mtu`. */
  readonly dns_domain: string | null;
  readonly mtu: number | null;
  readonly nat: boolean;
}

export const no_services: Services = {
  firewall: [],
  source_check: false,
  dhcp: false,
  dns_servers: [],
  dns_domain: null,
  mtu: null,
  nat: false,
};

export const service_fields = Object.keys(no_services) as readonly (keyof Services)[];

function optionOf(key: keyof Services, value: Services[keyof Services]): readonly string[] {
  const name = key.replace('_', '-');
  if (typeof value === 'boolean') return [value ? `--${name}` : `--no-${name}`];
  return [`--${name}`, String(value ?? '') || (key === 'mtu' ? 'default' : 'none')];
}

/** Only what differs is sent, so the other settings stay as they are in the cluster. */
export function serviceChanges(
  before: Services,
  after: Services,
): { options: readonly string[]; params: object } {
  const keys = service_fields.filter((key) => String(before[key]) !== String(after[key]));
  const values = { ...after, dns_domain: after.dns_domain ?? '', mtu: after.mtu ?? 0 };
  return {
    options: keys.flatMap((key) => optionOf(key, after[key])),
    params: Object.fromEntries(keys.map((key) => [`skein_${key}`, values[key]])),
  };
}
