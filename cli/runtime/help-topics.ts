/** How `skein --help` groups its commands. */
import type { Group } from './register.ts';

const topics: Readonly<Record<string, readonly string[]>> = {
  'Guests:': ['launch', 'instance', 'list', 'image', 'os', 'device'],
  'Storage and backups:': ['disk', 'storage', 'snapshot', 'backup', 'site', 'replication'],
  'Networks:': ['network', 'firewall'],
  'The cluster and its hosts:': ['setup', 'cluster', 'node', 'group', 'host', 'join', 'maintenance', 'tag'],
  'High availability:': ['ha', 'repair', 'raft'],
  'Jobs and monitoring:': ['job', 'filter', 'status', 'top', 'watch', 'alert', 'logs', 'support-bundle'],
  'Access:': ['remote', 'project', 'user', 'token', 'realm', 'audit'],
  'Ganeti:': ['import', 'export', 'htools'],
  'Tools:': ['inventory', 'completion', 'lab', 'sim'],
};

export const topicOf = (name: string): string =>
  Object.entries(topics).find(([, names]) => names.includes(name))?.[0] ?? 'Commands:';

export function inHelpOrder(groups: readonly Group[]): readonly Group[] {
  const order = Object.values(topics).flat();
  return groups.toSorted((a, b) => order.indexOf(a.name) - order.indexOf(b.name));
}
