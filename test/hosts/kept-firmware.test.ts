/**
 * Real OVMF and swtpm accept the state that an import converts, and UEFI finds an imported guest's loader.
 */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { tpmStateDisk, uefiStateDisk } from '../../cli/import/firmware-state.ts';
import { keptParams } from '../../cli/import/kept-hardware.ts';
import { disksOn, plainMachine } from '../../cli/ovf/testing/plain-machine.ts';
import { rolesInUse } from '../../src/config/hypervisors/kvm-firmware.ts';
import type { Params } from '../../src/config/model.ts';
import { variableTemplate } from '../../src/drivers/hypervisor/kvm/firmware/ovmf.ts';
import { newestState } from '../../src/drivers/hypervisor/kvm/firmware/tpm-store.ts';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { consoleOf, type Side, twoHosts } from '../../src/drivers/hypervisor/kvm/testing/migration.ts';
import { guestSpec } from '../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { readSecret, storeSecret } from './support/swtpm-secret.ts';
import { loader_greeting, withShell, writeInstalledImage } from './support/uefi-guest.ts';

const { name } = guestSpec();
const paramsOn = (bus: string, secure_boot = false): Params =>
  keptParams(plainMachine({ firmware: 'efi', secure_boot, disks: disksOn(bus) }));

/**
 * Boots from the files `disk` and `variables` in `dir`, and returns the output up to a loader or a failure.
 */
async function boot(side: Side, dir: string, hvparams: Params): Promise<string> {
  await side.driver.stop(name, 0);
  await side.driver.cleanup(name);
  const disk = (file: string) => ({ path: join(dir, file), mode: 'rw', uuid: randomUUID() }) as const;
  const guest = guestSpec({
    memory_mib: 256,
    hvparams: { ...hvparams, vnc_bind_address: '' },
    disks: [disk('disk'), { ...disk('variables'), role: rolesInUse(hvparams)[0]! }],
  });
  await side.driver.start(guest, { paused: false });
  const end = new RegExp(`${loader_greeting}|startup.nsh|No bootable option`);
  await waitFor('the firmware', 100_000, async () => end.test(await consoleOf(side, guest)));
  return consoleOf(side, guest);
}

const loaded = new RegExp(loader_greeting);

test('a boot entry survives the move to another controller', async (t) => {
  const { dir, source } = await twoHosts(t);
  const variables = join(dir, 'variables');
  writeInstalledImage(join(dir, 'disk'));
  writeFileSync(variables, await variableTemplate('uefi'));
  assert.doesNotMatch(await boot(source, dir, paramsOn('virtio')), loaded);
  await withShell(guestFiles(source.dir, name).serial, (shell) =>
    shell('bcfg boot add 0 fs0:\\EFI\\debian\\grubx64.efi own'),
  );
  await source.driver.stop(name, 0);
  const saved = Buffer.concat([readFileSync(variables)], 4 << 20);
  writeFileSync(variables, uefiStateDisk(saved)!);
  for (const bus of ['sata', 'virtio-scsi'])
    assert.match(await boot(source, dir, paramsOn(bus)), loaded, bus);
});

test("Debian's loader is found without the guest's variables, also after the first boot", async (t) => {
  const { dir, source } = await twoHosts(t);
  writeInstalledImage(join(dir, 'disk'));
  writeFileSync(join(dir, 'variables'), await variableTemplate('uefi', paramsOn('ide')));
  for (const bus of ['ide', 'virtio']) assert.match(await boot(source, dir, paramsOn(bus)), loaded, bus);
});

test('Secure Boot still checks a loader that is found in this way', async (t) => {
  const { dir, source } = await twoHosts(t);
  const hvparams = paramsOn('pvscsi', true);
  writeInstalledImage(join(dir, 'disk'));
  writeFileSync(join(dir, 'variables'), await variableTemplate('secure_boot', hvparams));
  assert.match(await boot(source, dir, hvparams), /grubx64.efi: Access Denied/);
});

for (const [backend, file] of [
  ['dir=.', 'tpm2-00.permall'],
  ['backend-uri=file://linear', 'linear'],
] as const)
  test(`a secret in the TPM survives, from swtpm with ${backend}`, async (t) => {
    const [from, to] = [scratch(t), scratch(t)];
    await storeSecret(from, ['--tpmstate', backend], 'sesame42');
    const saved = readFileSync(join(from, file));
    const disk = tpmStateDisk(saved)!;
    assert.deepEqual(tpmStateDisk(Buffer.concat([saved], 4 << 20)), disk);
    writeFileSync(join(to, 'tpm2-00.permall'), newestState(disk)!.state);
    assert.equal(await readSecret(to), 'sesame42');
    for (let length = 0; length < 1_000; length++)
      assert.equal(tpmStateDisk(saved.subarray(0, length)), null);
  });

test('blank, encrypted and older formats are not converted', async (t) => {
  const dir = scratch(t);
  writeFileSync(join(dir, 'key'), 'password');
  await storeSecret(dir, ['--tpmstate', 'dir=.', '--key', 'pwdfile=key'], 'sesame42');
  const small_store = Buffer.from(await variableTemplate('uefi'));
  small_store.writeUInt32LE(128 << 10, 32);
  for (const bytes of [
    readFileSync(join(dir, 'tpm2-00.permall')),
    small_store,
    Buffer.alloc(4 << 20),
    Buffer.alloc(0),
  ])
    assert.deepEqual([tpmStateDisk(bytes), uefiStateDisk(bytes)], [null, null]);
});

function scratch(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'kept-tpm-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}
