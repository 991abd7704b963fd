/**
 * Kernel mappings of RBD images. test/hosts/rbd-kernel.test.ts runs this inside a host that has the module.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, existsSync, openSync } from 'node:fs';
import { runCeph } from '../../../src/drivers/storage/rbd/ceph-command.ts';
import { createImageClients } from '../../../src/drivers/storage/rbd/image-clients.ts';
import { imageOf } from '../../../src/drivers/storage/rbd/image-name.ts';
import { createRbdDriver } from '../../../src/drivers/storage/rbd/rbd-driver.ts';
import { accessPath, type DiskSpec } from '../../../src/drivers/storage/types.ts';

const params = { access: 'kernelspace', 'user-id': 'skein' };
const driver = createRbdDriver({ cluster: () => undefined, nodeUuid: () => 'n1', diskParams: () => params });
const other_node = createImageClients(runCeph, { nodeUuid: () => 'n2', isOwnClient: async () => false });
const diskOf = (name: string): DiskSpec => ({
  uuid: name,
  instance_name: name,
  index: 0,
  size: 8,
  mode: 'rw',
  logical_id: ['rbd', name],
});
const run = (...argv: readonly string[]): string =>
  execFileSync('env', argv, { encoding: 'utf8', stdio: 'pipe', timeout: 120_000 });
const write = (device: string) =>
  run('dd', 'if=/dev/zero', `of=${device}`, 'bs=4k', 'count=1', 'oflag=direct', 'conv=nocreat');
const map = async (disk: DiskSpec) => accessPath(await driver.activate(disk, 'exclusive'));

const [evicted, spared] = [diskOf('a'), diskOf('b')];
const [first, second] = [await map(evicted), await map(spared)];
assert.equal(await map(evicted), first);

// A mapping that somebody else has made shares its client with other images, and must not be recorded.
run('rbd', 'map', '--options', 'noudev', 'a');
for (const disk of [evicted, spared]) await driver.clients!.record(disk);
assert.equal(run('rados', '--pool', 'rbd', 'listomapkeys', 'skein_clients.a').trim().split('\n').length, 1);

for (const device of [first, second]) write(device);
await other_node.evict(imageOf(evicted, params), () => Promise.resolve());
// Read through a new client first. Once an OSD has served a later client, it knows the blocklist entry.
run('rbd', 'export', '--no-progress', 'a', '/run/a.img');
assert.throws(() => write(first));
write(second);

await driver.deactivate(evicted);
assert.equal(existsSync(first), false);
write(await map(evicted));

const open = openSync(second, 'r');
await driver.deactivate(spared);
assert.equal(existsSync(second), true);
closeSync(open);
await driver.remove(spared);
assert.deepEqual([existsSync(second), await driver.list()], [false, ['rbd/a']]);
console.log('all checks passed');
