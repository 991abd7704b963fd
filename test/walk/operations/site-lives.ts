/**
 * An operation in which both sites remove, restore, replace, rename and promote a guest that is not in the
 * walk's model. Each guest is identified by a tag.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { settle } from '../checks/settle.ts';
import { eventually } from '../cluster.ts';
import { os_name } from '../media.ts';
import type { Walk } from '../walk.ts';
import { plan } from './instances.ts';
import { addProject, project_name } from './projects.ts';

const target = 'lives';
const fields = ['name', 'uuid', 'tags', 'oper_state', 'site_role'];

type Guest = { name: string; tags: string[]; oper_state: boolean | null; site_role: string | null };

async function guestsAt({ cluster }: Walk): Promise<Guest[]> {
  const { rows } = await cluster.call('query', { resource: 'instance', fields });
  return (rows as unknown as Guest[]).filter(({ tags }) => tags[0]?.startsWith('guest:'));
}

/** The job may fail only because of the instance's role, or because a name is taken. */
async function attempt({ cluster, note }: Walk, name: string, params: object): Promise<void> {
  const job = await cluster.call('job.watch', {
    job: await cluster.submit({ OP_ID: `OP_${name}`, ...params }),
  });
  const outcome = job.status === 'success' ? 'succeeded' : JSON.stringify(job.ops[0]!.result);
  note(`OP_${name} ${JSON.stringify(params)}: ${outcome}`);
  assert.match(outcome, /^succeeded|OpPrereqError/);
}

function create(at: Walk, name: string, project: string | false): Promise<void> {
  const tags = [`guest:${Date.now()}`];
  const { op } = plan(
    at,
    at.installs.os,
    { os_type: os_name, start: true, tags, ...(project && { project, nics: [] }) },
    [name],
  );
  return attempt(at, 'INSTANCE_CREATE', op);
}

const remove = (at: Walk, instance_name: string) =>
  attempt(at, 'INSTANCE_REMOVE', { instance_name, shutdown_timeout: 0 });
const promote = (at: Walk, name: string) =>
  attempt(at, 'SITE_PROMOTE', { site_name: at.second ? 'dr' : 'prod', instances: [name], ignore_peer: true });

async function restore(at: Walk, instance_name: string): Promise<void> {
  await attempt(at, 'BACKUP_CREATE', { instance_name, target });
  await remove(at, instance_name);
  await attempt(at, 'BACKUP_RESTORE', { instance_name, target, new_name: instance_name });
  await attempt(at, 'INSTANCE_STARTUP', { instance_name });
}

async function replace(at: Walk, name: string): Promise<void> {
  await remove(at, name);
  await create(at, name, false);
}

async function rename(at: Walk, instance_name: string): Promise<void> {
  const new_name = instance_name === 'eel' ? 'fox' : 'eel';
  await attempt(at, 'INSTANCE_SHUTDOWN', { instance_name, timeout: 0 });
  await attempt(at, 'INSTANCE_RENAME', { instance_name, new_name, name_check: false, ip_check: false });
  await attempt(at, 'INSTANCE_STARTUP', { instance_name: new_name });
}

async function cleanUp(sites: readonly Walk[]): Promise<void> {
  // Retry, because a transfer in progress can re-create a removed standby.
  await eventually(async () => {
    for (const at of sites) for (const { name } of await guestsAt(at)) await remove(at, name);
    for (const at of sites) at.view = await settle(at.cluster);
    assert.deepEqual((await Promise.all(sites.map(guestsAt))).flat(), []);
  }, 60_000);
  for (const at of sites) await at.cluster.must({ OP_ID: 'OP_BACKUP_TARGET_REMOVE', target });
}

export async function changeLives(walk: Walk, far: Walk): Promise<void> {
  const { dice } = walk;
  const sites = [walk, far];
  const project = dice.chance(0.5) && project_name;
  [walk.fault, far.dice] = [null, dice];
  for (const [index, at] of sites.entries()) {
    const location = join(walk.site.media_dir, `lives-${index}-${Date.now()}`);
    await at.cluster.must({ OP_ID: 'OP_BACKUP_TARGET_ADD', target, kind: 'shared', location });
    if (project) await addProject(at);
  }
  await create(walk, 'eel', project);
  await walk.cluster.must({ OP_ID: 'OP_REPLICATION_RUN', instances: ['eel'] });
  const paused = dice.chance(0.6);
  walk.note(`the link is ${paused ? 'down' : 'up'}`);
  await walk.cluster.call('site.set', { name: 'dr', paused });
  if (dice.chance(0.6)) await promote(far, 'eel');
  for (let left = 4; left > 0; left--) {
    const [at, act] = [
      dice.pick(sites),
      dice.pick([remove, restore, restore, restore, replace, rename, promote]),
    ];
    const [guest] = await guestsAt(at);
    if (guest) await act(at, guest.name);
  }
  await walk.cluster.call('site.set', { name: 'dr', paused: false });
  await eventually(async () => {
    const guests = (await Promise.all(sites.map(guestsAt))).flat();
    const active = guests.filter(
      ({ oper_state, site_role }) => oper_state || (site_role ?? 'primary') === 'primary',
    );
    const tags = active.map(({ tags: [tag] }) => tag);
    assert.deepEqual(tags, [...new Set(tags)], 'a guest runs or may run at both sites');
  }, 60_000);
  await cleanUp(sites);
}
