/**
 * Ganeti's clients say `drbd` for disks on two nodes. That means `mirror` until the cluster enables real
 * DRBD.
 */
import { type DrbdSetting, fromGanetiTemplate } from '../disk-templates.ts';

type Fields = Readonly<Record<string, unknown>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function translated(name: string, value: unknown, cluster: DrbdSetting): unknown {
  if (name === 'disk_template') return fromGanetiTemplate(value, cluster);
  if (name === 'ipolicy' && isFields(value)) return withOwnTemplates(value, cluster);
  if (!Array.isArray(value)) return value;
  if (name === 'instances')
    return value.map((each) => (isFields(each) ? withOwnTemplates(each, cluster) : each));
  const is_list = name === 'enabled_disk_templates' || name === 'disk-templates';
  return is_list ? value.map((each) => fromGanetiTemplate(each, cluster)) : value;
}

/**
 * Translates the template names in an opcode. An opcode that sets `drbd_enabled` is read with its new value.
 */
export function withOwnTemplates<T extends Fields>(op: T, cluster: DrbdSetting): T {
  const { drbd_enabled } = op;
  const setting = typeof drbd_enabled === 'boolean' ? { drbd_enabled } : cluster;
  return Object.fromEntries(
    Object.entries(op).map(([name, value]) => [name, translated(name, value, setting)]),
  ) as T;
}

/** Whether the meaning of the opcode depends on the cluster's setting. */
export function mayUseAlias(op: Fields): boolean {
  return JSON.stringify(withOwnTemplates(op, {})) !== JSON.stringify(op);
}
