/** The lab of files.ts, paired with a second site of two hosts. */
import { cliOk, withLab } from '../../cluster/support.ts';
import { pairLabs } from '../../hosts/support/namespace-sites.ts';
import type { OpenSite } from '../site.ts';
import { siteOf, timing, useOsDefinition } from './files.ts';

export const openPaired: OpenSite = async (t, dir) => {
  useOsDefinition(dir);
  const prod = await withLab(t, { hypervisor: 'kvm', lease: 'scaled' });
  await cliOk(prod, 'n1', ['cluster', 'modify', '--ha', timing]);
  const dr = await withLab(t, { hypervisor: 'kvm', nodes: 2 });
  // Projects require authentication.
  await cliOk(dr, 'n1', ['cluster', 'modify', '--require-authentication', 'yes']);
  await pairLabs(prod, dr);
  return { ...siteOf(prod, dir), most_instances: 2, second: { ...siteOf(dr, dir), targets: [] } };
};
