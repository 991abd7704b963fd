/** A cluster in which two projects, and the administrator, each own one object of every kind. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { awaitRemoteApi, labWeb } from '../../../cli/lab/web.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { Browser } from '../../../src/node/services/rapi/testing/browser.ts';
import { cliOk, type Lab, waitForJob } from '../../cluster/support.ts';

export const password = 'correct horse battery';
export const user_data = 'words-in-the-user-data';

/** An owner and its objects. The names of the objects contain `name`. */
export interface Owner {
  readonly name: string;
  readonly instance: string;
  readonly job: number;
  readonly archived_job: number;
  readonly upload: string;
}

export interface World {
  readonly url: string;
  /** The admin of the project alpha. */
  readonly member: Browser;
  readonly own: Owner;
  /** The project bravo, and the objects of no project. */
  readonly others: readonly Owner[];
}

export const missing: Owner = {
  name: 'ghost',
  instance: 'web.ghost',
  job: 99_998,
  archived_job: 99_999,
  upload: '00000000-0000-4000-8000-000000000000',
};

export const skein = (lab: Lab, line: string): Promise<string> => cliOk(lab, 'n1', line.split(' '));

export async function addUser(lab: Lab, url: string, name: string, rights: string[] = []): Promise<Browser> {
  await lab.node('n1').call('user.add', { name, password, rights });
  const browser = new Browser(url);
  assert.equal((await browser.logIn(name, password)).status, 200);
  return browser;
}

export async function succeeds<T>(browser: Browser, ...request: Parameters<Browser['ask']>): Promise<T> {
  const { status, text, body } = await browser.ask(...request);
  assert.equal(status, 200, `${request[0]}: ${text}`);
  return body as T;
}

export async function finished(lab: Lab, submitted: Promise<number>): Promise<number> {
  const { id, status, ops } = await waitForJob(lab, 'n1', await submitted);
  assert.equal(status, 'success', JSON.stringify(ops.map(({ result }) => result)));
  return id;
}

async function upload(browser: Browser, name: string): Promise<string> {
  const { id } = await succeeds<{ id: string }>(browser, 'POST /skein/v1/uploads', {
    name,
    size_bytes: 4096,
  });
  // The body has 4096 bytes, including the two quotes of the JSON string.
  await succeeds(browser, `PUT /skein/v1/uploads/${id}?offset=0`, 'x'.repeat(4094));
  return id;
}

/**
 * Creates one object of every kind for an owner. The image and the security group are named `catalog`,
 * because without a project they are shared, and their names are no secret.
 */
async function addObjects(lab: Lab, browser: Browser, name: string, catalog: string): Promise<Owner> {
  // Only an administrator may give two instances the same short name.
  const instance_name = `${name === 'bravo' ? 'db' : 'web'}.${name}`;
  const run = (op: OpInput): Promise<number> =>
    finished(lab, succeeds(browser, 'POST /skein/v1/jobs', { ops: [op] }));
  const archived_job = await run({ OP_ID: 'OP_FIREWALL_ADD', firewall_name: catalog, allow: ['in tcp 22'] });
  await finished(lab, succeeds(browser, `POST /skein/v1/uploads/${await upload(browser, catalog)}/finish`));
  const job = await run({
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name,
    mode: 'create',
    disk_template: 'sharedfile',
    no_install: true,
    start: false,
    disks: [{ size: 16 }, { size: 16, name }],
    nics: [{ network: 'lan', ip: 'pool', firewall: `${catalog}+common` }],
    beparams: { memory: 128 },
    osparams: { 'cloud-init-user-data': `#cloud-config\n# ${user_data}` },
    tags: [name],
  });
  await run({ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, disks: [['detach', 1, {}]] });
  await run({ OP_ID: 'OP_SNAPSHOT_CREATE', instance_name, snapshot_name: name });
  await run({ OP_ID: 'OP_BACKUP_CREATE', instance_name, target: 'vault' });
  await run({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name });
  await lab.node('n1').call('job.archive', { jobs: [archived_job] });
  return { name, instance: instance_name, job, archived_job, upload: await upload(browser, `${name}-next`) };
}

async function addSurroundings(lab: Lab, name: string, subnet: number): Promise<void> {
  await skein(lab, `group add ${name}`);
  await skein(lab, `network add --network 10.${subnet}.0.0/24 ${name}`);
  await skein(lab, `backup target add ${name} ${join(lab.dir, `loose-${name}`)} --node n1`);
  const schedule = name === 'loose' ? name : `loose-${name}`;
  await skein(lab, `backup schedule add ${schedule} --target ${name} --at 02:30 --groups ${name}`);
  await lab.node('n1').call('filter.set', { uuid: name });
}

async function addProject(lab: Lab, url: string, name: string): Promise<readonly [Browser, Owner]> {
  await skein(
    lab,
    `project add ${name} --networks lan,${name} --groups default,${name} --backup-targets vault,${name}`,
  );
  const browser = await addUser(lab, url, name);
  await skein(lab, `project grant ${name} user:${name} admin`);
  await skein(
    lab,
    `backup schedule add ${name} --project ${name} --target vault --at yearly --tags none --keep-last 1`,
  );
  await skein(lab, `token create ${name} --project ${name} --role viewer`);
  return [browser, await addObjects(lab, browser, name, name)];
}

export async function buildWorld(lab: Lab): Promise<World> {
  await awaitRemoteApi(lab);
  const url = (await labWeb(lab))['n1']!;
  await skein(lab, 'cluster modify --require-authentication yes');
  await skein(lab, 'network add --network 10.9.0.0/24 lan');
  await skein(lab, 'network connect --nic-parameters mode=routed,link=main lan');
  await skein(lab, `backup target add vault ${join(lab.dir, 'loose-vault')} --node n1`);
  await skein(lab, 'token add loose read-only');
  await Promise.all(['alpha', 'bravo', 'loose'].map((name, at) => addSurroundings(lab, name, at)));
  await skein(lab, 'firewall add common');
  const [[member, own], [, bravo]] = await Promise.all([
    addProject(lab, url, 'alpha'),
    addProject(lab, url, 'bravo'),
  ]);
  const loose = await addObjects(lab, await addUser(lab, url, 'loose', ['admin']), 'loose', 'shared');
  return { url, member, own, others: [bravo, loose] };
}
