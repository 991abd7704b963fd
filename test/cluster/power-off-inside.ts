import { join } from 'node:path';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import type { Lab } from './support.ts';

/**
 * Writes to the ACPI register with which an operating system switches its machine off. The guest must have
 * booted.
 */
export async function powerOffInside(lab: Lab, node: string, instance: string): Promise<void> {
  await withMonitor(guestFiles(join(lab.node(node).run_dir, 'kvm'), instance), 30_000, (client) =>
    client.execute('human-monitor-command', { 'command-line': 'o /h 0x604 0x2000' }, 30_000),
  );
}
