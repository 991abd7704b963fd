/** OpenTofu applies the shipped example with QEMU guests. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { packageRoot } from '../../cli/lab/host.ts';
import { createWorkspace } from '../../terraform/testing/workspace.ts';
import { rows, waitUntil, withLab } from '../cluster/support.ts';
import { assertFields, assertNoChanges, converge, imageFile, skein } from './support.ts';

test('the example creates three guests, plans no change after a host is lost, and destroys them', {
  timeout: 300_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const workspace = await createWorkspace(lab);
  const { dir, tofu } = workspace;
  const save = (name, value) => writeFileSync(join(dir, name), JSON.stringify(value));
  copyFileSync(join(packageRoot(), 'terraform/example/main.tf'), join(dir, 'main.tf'));
  save('terraform.tfvars.json', {
    image_source: imageFile(workspace),
    image_node: 'n1',
    ssh_key: 'ssh-ed25519 AAAA ann\n',
    memory_mib: 64,
    disk_mib: 16,
  });
  assert.match(await converge(workspace), /5 added/);
  const addresses = Object.values(JSON.parse(await tofu('output', '-json', 'addresses')));
  assert.deepEqual(addresses.sort(), ['192.0.2.10', '192.0.2.11', '192.0.2.12']);

  const web = {
    // These guests ignore the power button.
    shutdown_timeout_s: 0,
    user_data: '#cloud-config\npassword: hidden\n',
    dns_servers: ['192.0.2.2'],
    hypervisor_parameters: { acpi: false },
  };
  save('override.tf.json', { resource: { skein_instance: { web } } });
  assert.match(await converge(workspace), /0 added, 3 changed, 0 destroyed/);
  await assertFields(lab, 'instance', 'web1', {
    'hv/acpi': false,
    osparams_private: { 'cloud-init-user-data': '<redacted>' },
    custom_osparams: {
      'os-image': 'web-base',
      'cloud-init': 'yes',
      'cloud-init-network': 'every-boot',
      'cloud-init-dns': '192.0.2.2',
      'cloud-init-ssh-keys': 'ssh-ed25519 AAAA ann',
    },
  });

  const places = () => skein(lab, 'instance list --no-headers -o pnode,status', 'n2');
  assert.match(await places(), /n1 +running/);
  await labPowerOff(lab, 'n1');
  await assertNoChanges(workspace);
  await waitUntil(async () => (await places()).match(/n[23] +running/g)?.length === 3, 'the failover');
  await assertNoChanges(workspace, '-refresh-only');
  await assertNoChanges(workspace);

  assert.match(await tofu('destroy', '-auto-approve'), /5 destroyed/);
  for (const kind of ['instance', 'network']) assert.deepEqual(await rows(lab, 'n2', kind), []);
});
