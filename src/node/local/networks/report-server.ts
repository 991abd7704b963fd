/** Tells other nodes which packets the packet filters of this host's guest NICs have allowed and dropped. */
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

export function serveFilterReports(
  { drivers }: Pick<ActionWorld, 'drivers'>,
  mesh: Pick<Mesh, 'handle'>,
): void {
  const reports = drivers.guest_networks?.reports;
  mesh.handle('firewall.counters', async (_from, { nics, skip_zeros }) => {
    const { counters = [], warnings = [] } = (await reports?.counters(nics)) ?? {};
    return { counters: counters.filter(({ count }) => count > 0 || !skip_zeros), warnings };
  });
  mesh.handle(
    'firewall.drops',
    async (_from, { nics, cursor }) =>
      reports?.drops(nics, cursor) ?? { packets: [], cursor, watching: false, warnings: [] },
  );
}
