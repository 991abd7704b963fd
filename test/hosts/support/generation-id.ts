import assert from 'node:assert/strict';
import { join } from 'node:path';
import { guestFiles } from '../../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { type Lab, rowOf } from '../../cluster/support.ts';

/** Asks the QEMU of a running guest for its VM generation ID, and checks that Skein lists the same one. */
export async function generationIdOf(lab: Lab, name: string): Promise<string> {
  const { pnode, generation_id } = await rowOf(lab, 'n1', 'instance', name);
  const files = guestFiles(join(lab.node(String(pnode)).run_dir, 'kvm'), name);
  const answer = await withMonitor(files, 30_000, (client) =>
    client.execute('query-vm-generation-id', undefined, 30_000),
  );
  assert.deepEqual(answer, { guid: generation_id });
  return String(generation_id);
}
