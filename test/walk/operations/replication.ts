/**
 * The walk's operations for replication to a second site. Every step ends with all instances primary at the
 * first site. Between steps, transfers run automatically.
 */

import assert from 'node:assert/strict';
import type { OpInput } from '../../../src/config/model.ts';
import { judgeNewCopy, sourceOf } from '../checks/copies.ts';
import { checkInstance, replicasOf } from '../checks/disks.ts';
import { checkLeftovers } from '../checks/leftovers.ts';
import { checkMachine } from '../checks/machine.ts';
import { settle } from '../checks/settle.ts';
import { eventually } from '../cluster.ts';
import type { Content } from '../content.ts';
import { chooseFault } from '../faults.ts';
import { diskWith, type Instance } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { start } from './power.ts';
import { changeLives } from './site-lives.ts';

const rule_name = 'all';

async function instancesOf({ cluster }: Walk): Promise<readonly { name: string; uuid: string }[]> {
  return (await cluster.call('query', { resource: 'instance', fields: ['name', 'uuid'] })).rows as never;
}

async function roleOf(walk: Walk, { name }: Instance): Promise<string | undefined> {
  const uuid = (await instancesOf(walk)).find((each) => each.name === name)?.uuid;
  const [site] = await walk.cluster.call('site.status', { cached: true });
  return site!.replicas.find((each) => each.uuid === uuid)?.role;
}

async function awaitRole(walk: Walk, instance: Instance, role: string): Promise<void> {
  await eventually(async () => assert.equal(await roleOf(walk, instance), role));
  walk.note(`${instance.name} is ${role}`);
  walk.view = await settle(walk.cluster);
}

async function pauseRule(walk: Walk): Promise<void> {
  const { cluster, dice } = walk;
  const { rows } = await cluster.call('query', { resource: 'replication', fields: ['name'] });
  const is_new = dice.chance(0.1) || rows.length === 0;
  if (is_new && rows.length > 0) await cluster.must({ OP_ID: 'OP_REPLICATION_REMOVE', rule_name });
  await cluster.must(
    is_new
      ? {
          OP_ID: 'OP_REPLICATION_ADD',
          rule_name,
          site_name: 'dr',
          all: true,
          every_s: 10,
          keep: 4,
          paused: true,
        }
      : { OP_ID: 'OP_REPLICATION_SET_PARAMS', rule_name, paused: true },
  );
}

/**
 * What the second site's administrator does: remove some standbys of removed instances, and create the
 * projects.
 */
async function prepare(walk: Walk, far: Walk): Promise<void> {
  await pauseRule(walk);
  for (const each of [walk, far]) await each.allHealthy();
  const originals = await instancesOf(walk);
  for (const { name, uuid } of await instancesOf(far))
    if (originals.every((each) => each.uuid !== uuid) && walk.dice.chance(0.2))
      await far.job({ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: name }, { repeat: true });
  for (const { name } of walk.view.project)
    if (!far.view.project.some((each) => each.name === name))
      await far.job({ OP_ID: 'OP_PROJECT_ADD', project_name: name });
  await far.cluster.call('site.set', { name: 'prod', disk_template: walk.dice.pick(far.site.templates) });
}

/** Sends an instance to the second site. The step's fault may hit either site. */
async function send(walk: Walk, far: Walk, { name }: Instance): Promise<void> {
  const op = { OP_ID: 'OP_REPLICATION_RUN', instances: [name] };
  if (walk.fault !== null && walk.dice.chance(0.5)) {
    walk.fault = null;
    const job = await walk.cluster.submit(op);
    await eventually(async () => assert.ok((await far.cluster.call('queue.info', {})).running), 5_000).catch(
      () => undefined,
    );
    await far.strike(chooseFault(walk.dice, far.site), name);
    await walk.cluster.call('job.watch', { job });
    await far.allHealthy();
  }
  assert.ok(await walk.job(op, { repeat: true }));
}

const holding = (instance: Instance, contents: readonly Content[]): Instance => ({
  ...instance,
  is_running: false,
  disks: contents.map(diskWith),
});

/**
 * Replicates an instance, and resolves to the standby's contents. They must be from a single instant during
 * the job.
 */
async function replicate(walk: Walk, far: Walk, instance: Instance): Promise<readonly Content[]> {
  const source = sourceOf(instance);
  await send(walk, far, instance);
  far.view = await settle(far.cluster, { all_in_sync: true });
  const [primary] = replicasOf(far, instance, await far.site.volumes());
  const contents = await judgeNewCopy(
    walk,
    source,
    await far.site.read(primary!.volumes),
    `the standby of ${instance.name}`,
  );
  await checkInstance(far, holding(instance, contents));
  const serials = (at: Walk): readonly string[] =>
    at.row(instance)['disk.uuids'].map((uuid) => uuid.slice(0, 23));
  assert.deepEqual(serials(far), serials(walk), 'the serial numbers of the disks');
  return contents;
}

async function switchTo(from: Walk, to: Walk, site_name: string, instance: Instance): Promise<void> {
  const { name, is_running } = instance;
  // Accept differences, because earlier operations may have taken the standby's name, or given the guest
  // settings that are not replicated.
  const op = {
    OP_ID: 'OP_SITE_SWITCH',
    site_name,
    instances: [name],
    shutdown_timeout: 0,
    accept_differences: true,
  };
  const happened = async (): Promise<boolean> => (await roleOf(from, instance)) === 'standby';
  await to.allHealthy();
  assert.ok(await from.job(op, { happened, repeat: true }));
  Object.assign(instance, { is_running, was_converted_live: false });
  await eventually(async () => {
    await awaitRole(to, instance, 'primary');
    assert.equal(to.row(instance).admin_up, is_running, `whether ${name} runs at site ${site_name}`);
  });
  await checkMachine(to, instance);
  await checkInstance(to, instance);
}

function operation(
  entry: Omit<Operation, 'run'>,
  act: (walk: Walk, far: Walk, instance: Instance) => Promise<unknown>,
): Operation {
  return {
    ...entry,
    isFor: ({ second }) => second !== undefined,
    async run(walk) {
      const [far, instance] = [walk.second!, walk.dice.pick(walk.model.instances)];
      await prepare(walk, far);
      await act(walk, far, instance);
      await eventually(async () => {
        far.view = await settle(far.cluster);
        await checkLeftovers(far);
      });
      await walk.cluster.must({
        OP_ID: 'OP_REPLICATION_SET_PARAMS',
        rule_name,
        paused: walk.dice.chance(0.3),
      });
    },
  };
}

async function moveStandby(walk: Walk, far: Walk, instance: Instance): Promise<void> {
  const contents = await replicate(walk, far, instance);
  const { pnode, disk_template } = far.row(instance);
  const OP_ID = disk_template === 'file' ? 'OP_INSTANCE_MOVE' : 'OP_INSTANCE_FAILOVER';
  await far.job({
    OP_ID,
    instance_name: instance.name,
    target_node: far.site.nodes.find((node) => node !== pnode),
  });
  await far.job({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: instance.name }, { refusal: /is a standby/ });
  await checkInstance(far, holding(instance, contents));
}

async function switchAndReturn(walk: Walk, far: Walk, instance: Instance): Promise<void> {
  const uuids = walk.row(instance)['disk.uuids'];
  await walk.calmly(async () => void (await replicate(walk, far, instance)));
  await switchTo(walk, far, 'dr', instance);
  await switchTo(far, walk, 'prod', instance);
  assert.deepEqual(walk.row(instance)['disk.uuids'], uuids, 'the disks of the original');
}

async function promoteAndReturn(walk: Walk, far: Walk, instance: Instance): Promise<void> {
  const instances = [instance.name];
  const contents = await replicate(walk, far, instance);
  const before = Date.now() / 1000;
  if (walk.dice.chance(0.5)) await replicate(walk, far, instance);
  const promote = {
    OP_ID: 'OP_SITE_PROMOTE',
    site_name: 'prod',
    instances,
    before,
    ignore_peer: true,
    start: false,
  };
  assert.ok(await far.job(promote, { repeat: true }));
  await awaitRole(walk, instance, 'diverged');
  instance.is_running = false;
  await checkInstance(walk, instance);
  for (const [at, disk] of instance.disks.entries()) disk.content = contents[at]!;
  await checkInstance(far, instance);
  await start(far, instance);
  await checkMachine(far, instance);
  await walk.job({ OP_ID: 'OP_SITE_RELEASE', site_name: 'dr', instances });
  await checkInstance(far, instance);
  await switchTo(far, walk, 'prod', instance);
}

async function rehearse(walk: Walk, far: Walk, instance: Instance): Promise<void> {
  far.fault = walk.fault && chooseFault(walk.dice, far.site);
  walk.fault = null;
  const contents = await replicate(walk, far, instance);
  const op: OpInput = { OP_ID: 'OP_SITE_REHEARSE', site_name: 'prod' };
  const keep = walk.dice.chance(0.5);
  if ((await far.job({ ...op, instances: [instance.name], keep })) && keep) {
    const copy = holding(
      instance,
      contents.map((content) => ({ ...content, bytes: null })),
    );
    await checkInstance(far, { ...copy, name: `rehearsal.${instance.name}`, is_running: true });
  }
  if (keep) await far.job({ ...op, clean_up: true }, { repeat: true });
  assert.ok(!far.has(`rehearsal.${instance.name}`), 'the copy was left behind');
  await checkInstance(far, holding(instance, contents));
}

export const replication: readonly Operation[] = [
  operation(
    {
      name: 'site-replicate',
      weight: 50,
      opcodes: [
        'OP_REPLICATION_RUN',
        'OP_REPLICATION_ADD',
        'OP_REPLICATION_SET_PARAMS',
        'OP_REPLICATION_REMOVE',
      ],
    },
    replicate,
  ),
  operation({ name: 'site-lives', weight: 14, opcodes: [] }, changeLives),
  operation({ name: 'site-move-standby', weight: 8, opcodes: [] }, moveStandby),
  operation({ name: 'site-switch', weight: 14, opcodes: ['OP_SITE_SWITCH'] }, switchAndReturn),
  operation(
    { name: 'site-promote', weight: 10, opcodes: ['OP_SITE_PROMOTE', 'OP_SITE_RELEASE'] },
    promoteAndReturn,
  ),
  operation({ name: 'site-rehearse', weight: 10, opcodes: ['OP_SITE_REHEARSE'] }, rehearse),
];
