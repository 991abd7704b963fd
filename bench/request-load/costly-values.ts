/** The largest values that the limits of a request allow, for the cases of both methods and routes. */
import { limits } from '../../src/config/limits.ts';
import type { QueryKind } from '../../src/node/services/query/fields/index.ts';
import { instance_count, instanceName, password, stopped, type Turn, times } from './case.ts';

export const tags = (count: number): readonly string[] =>
  times(count, (at) => `${at}`.padEnd(limits.tag_chars, 't'));

export const all_instances: readonly string[] = times(instance_count, instanceName);

export const rights: readonly string[] = times(limits.rights_per_token, (at) => `instance:read:vm${at}*.com`);

export const allFields = ({ fields }: Turn, kind: QueryKind): readonly string[] =>
  fields(kind).slice(0, 1_000);

/** Returns a filter that matches no row, so that every one of its patterns is tried on every row. */
export const patternFilter = (field: string, parts: number): readonly unknown[] => [
  '|',
  ...times(parts, (at) => ['=~', field, `(.*[a-z0-9]){20}x${at}$`]),
];

/** A rule for the job queue that matches no job. */
export const jobRule = (patterns: number, repeats: number) => ({
  action: 'REJECT',
  predicates: [
    ['opcode', ['|', ...times(patterns, (at) => ['=~', 'name', `${'(v|m.)?'.repeat(repeats)}x${at}$`])]],
  ],
});

/** Returns an opcode that removes tags. It fails, because the instance does not have them. */
export const untag = (count: number, name = stopped) => ({
  OP_ID: 'OP_TAGS_DEL',
  kind: 'instance',
  name,
  tags: tags(count),
});

export const newInstance = (name: string) => ({
  instance_name: name,
  mode: 'create',
  disk_template: 'diskless',
  disks: [],
  nics: [],
  os_type: 'noop',
  no_install: true,
  start: false,
  name_check: false,
  ip_check: false,
  beparams: { minmem: 1, maxmem: 1 },
});

export const firewall_rules: readonly string[] = times(
  256,
  (rule) => `in tcp ${times(6, (at) => 1 + 2 * (6 * rule + at)).join(',')}`,
);

export const newUser = ({ own }: Turn) => ({ name: own, password, rights });

export const ldap_group = 'cn=staff,dc=example,dc=com';

export const ldapSettings = ({ port }: Turn) => ({
  url: `ldaps://127.0.0.1:${port}`,
  base_dn: 'dc=example,dc=com',
});

export const newRealm = (turn: Turn) => ({
  name: turn.own,
  preset: 'openldap',
  settings: ldapSettings(turn),
});

export const newAlertTarget = ({ own, port }: Turn) => ({
  name: own,
  min_severity: 'critical',
  settings: { kind: 'webhook', url: `http://127.0.0.1:${port}/` },
});
