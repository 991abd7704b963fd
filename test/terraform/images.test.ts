/** A newer build of an image replaces no instance, however the configuration refers to the image. */
import assert from 'node:assert/strict';
import { cpSync, globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { packageRoot } from '../../cli/lab/host.ts';
import { createWorkspace, type Workspace } from '../../terraform/testing/workspace.ts';
import { type Lab, rowOf, suiteLab } from '../cluster/support.ts';
import {
  installCheckout,
  latest_release,
  raiseLevel,
  restartAgent,
  withReleasedLab,
} from '../cluster/support-upgrade.ts';
import { publish, startMirror } from '../hosts/support/image-mirror.ts';
import { assertNoChanges, converge, imageFile, skein } from './support.ts';

const guest = (name: string, image: string, more = ''): string => `
  resource "skein_instance" "${name}" {
    name = "${name}"
    image = ${image}
    running = false
    cloud_init = false
    memory_mib = 64
    disk_template = "file"
    disk {\n name = "root"\n size_mib = 4\n}
    ${more}
  }\n`;

const lookedUp = (name: string): string => `data "skein_image" "it" { name = "${name}" }\n`;
const managed = (name: string, source: string, more = ''): string =>
  `resource "skein_image" "it" {\n name = "${name}"\n source = "${source}"\n ${more}\n}\n`;

/** Publishes a build that consists of one letter. */
const publishBuild = (lab: Lab, name: Parameters<typeof publish>[1], letter: string): string =>
  publish(lab, name, Buffer.alloc(1 << 20, letter));

async function refresh(lab: Lab, name: Parameters<typeof publish>[1], letter: string): Promise<void> {
  publishBuild(lab, name, letter);
  await skein(lab, `image add --refresh ${name}`);
}

/** Returns the letter of the build that is on the instance's disk. */
async function buildOf(lab: Lab, name: string): Promise<string> {
  const uuid = (await skein(lab, `instance list --no-headers -o disk.uuid/0 ${name}`)).trim();
  const [path] = globSync(join(lab.dir, `**/${uuid}*`));
  return readFileSync(path!, 'latin1')[0]!;
}

describe('an instance that was created from an image', () => {
  const lab = suiteLab({ nodes: 1, lease: 'default' });

  test('stays through refreshes and the removal of the image, until a replacement is asked for', async (t) => {
    if (!lab().client) return t.skip('needs network namespaces');
    using _mirror = await startMirror(lab());
    const workspace = await createWorkspace(lab());
    const { tofu, write } = workspace;
    await refresh(lab(), 'debian/13', 'a');
    const first = `"${(await rowOf(lab(), 'n1', 'image', 'debian-13')).uuid}"`;
    const [id, name] = ['data.skein_image.it.id', 'data.skein_image.it.name'];
    const others = guest('named', name) + guest('literal', first);
    write(lookedUp('debian-13') + others + guest('vm', id));
    await converge(workspace);
    for (const letter of 'bc') await refresh(lab(), 'debian/13', letter);
    await assertNoChanges(workspace);

    write(lookedUp('debian-13') + others + guest('vm', id, 'vcpus = 2') + guest('late', id));
    await tofu('plan', '-out=saved', '-replace=skein_instance.named');
    await refresh(lab(), 'debian/13', 'd');
    assert.match(await tofu('apply', 'saved'), /2 added, 1 changed, 1 destroyed/);
    const builds = () => Promise.all(['vm', 'literal', 'named', 'late'].map((each) => buildOf(lab(), each)));
    assert.deepEqual(await builds(), ['a', 'a', 'd', 'd']);
    await tofu('apply', '-auto-approve', '-replace=skein_instance.vm');
    assert.deepEqual(await builds(), ['d', 'a', 'd', 'd']);

    // What the instance itself records of its image no longer says which image the state means.
    await refresh(lab(), 'rocky/10', 'r');
    await skein(lab(), 'instance reinstall --force --image rocky-10 vm');
    const all = (reference: string): string =>
      ['named', 'literal', 'late'].map((each) => guest(each, reference)).join('') +
      guest('vm', reference, 'vcpus = 2');
    await skein(lab(), 'image remove debian-13');
    write(all('"debian-13"'));
    await assertNoChanges(workspace);
    await refresh(lab(), 'debian/13', 'e');
    write(lookedUp('debian-13') + all(id));
    await assertNoChanges(workspace);
    write(lookedUp('rocky-10') + all(id));
    assert.match(await converge(workspace), /4 added, 0 changed, 4 destroyed/);
    assert.deepEqual(await builds(), ['r', 'r', 'r', 'r']);
  });

  test('stays if the configuration manages the image, and replaces or renames it', async (t) => {
    if (!lab().client) return t.skip('needs network namespaces');
    using _mirror = await startMirror(lab());
    const workspace = await createWorkspace(lab());
    const { tofu, write } = workspace;
    const guests = (more = ''): string =>
      guest('one', 'skein_image.it.id', more) + guest('two', 'skein_image.it.name');
    publishBuild(lab(), 'almalinux/9', 'a');
    write(managed('almalinux-9', 'almalinux/9') + guests());
    await converge(workspace);
    await refresh(lab(), 'almalinux/9', 'b');
    await assertNoChanges(workspace);

    publishBuild(lab(), 'almalinux/9', 'c');
    assert.match(
      await tofu('apply', '-auto-approve', '-replace=skein_image.it'),
      /1 added, 0 changed, 1 destroyed/,
    );
    const url = String((await rowOf(lab(), 'n1', 'image', 'almalinux-9')).source);
    publishBuild(lab(), 'almalinux/9', 'd');
    write(managed('almalinux-9', url) + guests('vcpus = 2'));
    assert.match(await converge(workspace), /1 added, 1 changed, 1 destroyed/);
    publishBuild(lab(), 'almalinux/9', 'e');
    write(managed('base', url) + guests('vcpus = 2'));
    assert.match(await converge(workspace), /1 added, 0 changed, 1 destroyed/);
    assert.deepEqual([await buildOf(lab(), 'one'), await buildOf(lab(), 'two')], ['a', 'a']);
    publishBuild(lab(), 'almalinux/9', 'f');
    await tofu('apply', '-auto-approve', '-replace=skein_image.it', '-replace=skein_instance.one');
    assert.deepEqual([await buildOf(lab(), 'one'), await buildOf(lab(), 'two')], ['f', 'a']);

    write(managed('other', imageFile(workspace), 'node = "n1"') + guests());
    await assert.rejects(tofu('plan'), /image is unknown until the apply/);
    await tofu('apply', '-auto-approve', '-target=skein_image.it');
    assert.match(await tofu('plan'), /2 to add, 0 to change, 2 to destroy/);
    await skein(lab(), 'image remove other');
    await skein(lab(), `image add other ${url}`);
    await assert.rejects(tofu('plan'), /other already exists; import it/);
  });
});

async function useProvider({ dir, tofu }: Workspace, installation: string): Promise<void> {
  const mirror = join(dir, '.terraform.d/plugins');
  for (const path of [mirror, join(dir, '.terraform'), join(dir, '.terraform.lock.hcl')])
    rmSync(path, { recursive: true });
  cpSync(join(installation, 'dist/terraform'), mirror, { recursive: true });
  await tofu('init', `-plugin-dir=${mirror}`);
}

test('the state of the last release has an empty plan, although its image was refreshed before the upgrade', async (t) => {
  const { lab, installation } = await withReleasedLab(t, latest_release);
  if (!lab.client) return t.skip('needs network namespaces');
  using _mirror = await startMirror(lab);
  const workspace = await createWorkspace(lab);
  const { tofu, write } = workspace;
  await useProvider(workspace, installation);
  publishBuild(lab, 'debian/13', 'a');
  await refresh(lab, 'rocky/10', 'r');
  const config = (second: string, more = ''): string =>
    managed('debian-13', 'debian/13') +
    lookedUp('rocky-10') +
    guest('one', 'skein_image.it.id', more) +
    guest('two', second, more);
  write(config('data.skein_image.it.id'));
  await converge(workspace);
  await refresh(lab, 'debian/13', 'b');
  await refresh(lab, 'rocky/10', 's');

  await useProvider(workspace, packageRoot());
  await assertNoChanges(workspace);
  await assertNoChanges(workspace, '-refresh=false');
  write(config('skein_image.it.id'));
  assert.match(await tofu('plan'), /1 to add, 0 to change, 1 to destroy/);
  write(config('data.skein_image.it.id', 'vcpus = 2'));
  await tofu('plan', '-out=saved');
  await refresh(lab, 'rocky/10', 't');
  assert.match(await tofu('apply', 'saved'), /0 added, 2 changed, 0 destroyed/);

  installCheckout(installation);
  for (const { name } of lab.nodes) await restartAgent(lab, name);
  await refresh(lab, 'debian/13', 'c');
  await raiseLevel(lab);
  await refresh(lab, 'debian/13', 'd');
  await assertNoChanges(workspace);
  assert.deepEqual([await buildOf(lab, 'one'), await buildOf(lab, 'two')], ['a', 'r']);
});
