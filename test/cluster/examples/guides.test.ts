/** The examples of the README and the guides work under a real cluster's defaults. */
import { test } from 'node:test';
import { poolsDir } from '../../../cli/lab/layout.ts';
import { guides } from '../../../scripts/docs/examples.ts';
import type { Lab } from '../support.ts';
import { countOnConsole } from '../support-guest.ts';
import { followPages, type Situations } from './follow-pages.ts';
import { addInstance, addTarget, prepare, require_login, skip, standInForDebian } from './reader.ts';

const addPools = (lab: Lab, ...names: readonly string[]) =>
  prepare(lab, ...names.map((name) => `storage pool add ${name} --dir ${poolsDir(lab.dir)}/${name}`));

const situations: Situations = {
  async 'storage.md'(lab) {
    await prepare(lab, ...['web1', 'web2'].map((name) => addInstance(name, '-t file -n n1')));
    // A guest releases a disk only when it has booted.
    await countOnConsole(lab, 'n1', 'web1', 1);
  },
  'before-production.md': (lab) =>
    prepare(
      lab,
      addInstance('web1', '-t mirror'),
      `backup target add backups ${lab.dir}/backups --node n1`,
      'backup schedule add nightly --target backups --at 02:30 --all',
    ),
  'backups.md': (lab) =>
    prepare(
      lab,
      addInstance('web1', '-t file -n n1 --no-start'),
      ...['logs', 'cache'].map((name) => `instance modify --disk add:size=1g,name=${name} web1`),
      addTarget(lab, 'vault'),
      'backup create web1',
      'instance modify --disk add:size=1g,name=spare web1',
    ),
  'disk-parameters.md': (lab) => prepare(lab, addInstance('db1', '-t mirror')),
  'security-groups.md': (lab) => prepare(lab, addInstance('db1', '-t sharedfile')),
  async 'projects.md'(lab) {
    await prepare(lab, require_login);
    await addPools(lab, 'fast', 'bulk');
  },
  // The page adds this pool as a volume group, which a lab lacks.
  'storage-pools.md': (lab) => addPools(lab, 'bulk'),
  async 'moving-disks.md'(lab) {
    await addPools(lab, 'fast', 'bulk');
    await prepare(
      lab,
      addInstance('db1', '-t file -n n1 --no-start'),
      ...['logs', 'old-data'].map((name) => `instance modify --disk add:size=1g,name=${name} db1`),
      'instance modify --disk old-data:detach db1',
    );
  },
};

standInForDebian();

test('the guides work as they are written', { skip, concurrency: 3 }, (t) =>
  followPages(
    t,
    guides.filter((page) => !page.includes('/runbooks/')),
    situations,
  ),
);
