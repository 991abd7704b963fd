/** The examples of the README and the guides work under a real cluster's defaults. */
import { mkdirSync } from 'node:fs';
import { test } from 'node:test';
import { guides } from '../../../scripts/docs/examples.ts';
import { countOnConsole } from '../support-guest.ts';
import { followPages, type Situations } from './follow-pages.ts';
import { addInstance, addNetwork, prepare, require_login, skip, standInForDebian } from './reader.ts';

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
  'disk-parameters.md': (lab) => prepare(lab, addInstance('db1', '-t mirror')),
  'security-groups.md': (lab) => prepare(lab, addInstance('db1', '-t sharedfile')),
  async 'projects.md'(lab) {
    await prepare(lab, require_login, ...addNetwork('blog-net'), 'project add blog --networks blog-net');
    for (const pool of ['fast', 'bulk']) {
      mkdirSync(`${lab.dir}/${pool}`);
      await prepare(lab, `storage pool add ${pool} --dir ${lab.dir}/${pool} --nodes n1`);
    }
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
