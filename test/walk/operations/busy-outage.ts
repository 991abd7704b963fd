/** A host dies while backups, a clone and a restore are running, none of which would end by itself. */
import assert from 'node:assert/strict';
import { horizonMs } from '../../../src/config/ha/failover-timeout.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { checkAll } from '../checks/all.ts';
import { sourceOf } from '../checks/copies.ts';
import { checkInstance } from '../checks/disks.ts';
import { checkFailsOver } from '../checks/failover.ts';
import { settle } from '../checks/settle.ts';
import { eventually } from '../cluster.ts';
import { os_name } from '../media.ts';
import type { Backup, Instance } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { addNewBackups, backUp, deleteBackups } from './backups.ts';
import { isLocal, otherNode, placement } from './choices.ts';
import { create, plan, remove } from './instances.ts';
import { start } from './power.ts';
import { addClone } from './snapshots.ts';

/** These instances exist only during the step, so it is possible whatever the model has. */
const names = { cloned: 'elk', saved: 'fox', clone: 'gnu', restored: 'hen' } as const;

interface Copy {
  readonly op: OpInput;
  /** The job may fail only if one of these is lost. */
  readonly nodes: readonly (string | undefined)[];
  /** Checks what the job has created, and adds it to the model. */
  record(has_succeeded: boolean): Promise<void>;
}

const nodeOfTarget = ({ site }: Walk, target: string): string | undefined =>
  site.targets.find(({ name }) => name === target)!.params['node_name'];

function backupOf(walk: Walk, instance: Instance): Copy {
  const target = walk.dice.pick(walk.site.targets).name;
  const source = sourceOf(instance);
  return {
    op: { OP_ID: 'OP_BACKUP_CREATE', instance_name: instance.name, target },
    nodes: [walk.row(instance).pnode, nodeOfTarget(walk, target)],
    record: (has_succeeded) => addNewBackups(walk, target, [source], has_succeeded),
  };
}

/**
 * Returns a clone job that runs on a surviving host and locks its source. The source can therefore fail over
 * only if the job is interrupted.
 */
function cloneOf(walk: Walk, instance: Instance): Copy {
  const source = sourceOf(instance);
  const { pnode } = walk.row(instance);
  return {
    op: {
      OP_ID: 'OP_INSTANCE_CLONE',
      instance_name: instance.name,
      new_name: names.clone,
      start: false,
      disk_template: walk.dice.pick(['file', 'sharedfile']),
      pnode: otherNode(walk, pnode),
    },
    nodes: [pnode],
    async record(has_succeeded) {
      if (has_succeeded) await addClone(walk, source, names.clone);
    },
  };
}

function restoreOf(walk: Walk, { name, target, id, contents }: Backup): Copy {
  const place = placement(walk);
  return {
    op: { OP_ID: 'OP_BACKUP_RESTORE', instance_name: name, target, id, new_name: names.restored, ...place },
    nodes: [place['pnode'], place['snode'], nodeOfTarget(walk, target)],
    async record(has_succeeded) {
      if (has_succeeded) walk.model.add(names.restored, contents);
    },
  };
}

/** Repeats a job that an election has ended. Any other failure fails the walk. */
async function insist(walk: Walk, isDone: () => boolean, act: () => Promise<unknown>): Promise<void> {
  await act();
  for (let round = 0; !isDone(); round += 1) {
    assert.ok(round < 8, 'a job keeps failing');
    await walk.allHealthy();
    await act();
  }
}

async function addGuest(walk: Walk, name: string, pnode: string): Promise<Instance> {
  const disk_template = walk.dice.pick(['sharedfile', 'mirror']);
  const snode = disk_template === 'mirror' ? otherNode(walk, pnode) : null;
  const planned = plan(walk, walk.installs.os, { os_type: os_name, disk_template, pnode, snode }, [name]);
  await insist(
    walk,
    () => walk.has(name),
    () => create(walk, planned),
  );
  const instance = walk.model.named(name)!;
  await insist(
    walk,
    () => instance.is_running,
    () => start(walk, instance),
  );
  await checkInstance(walk, instance);
  return instance;
}

/** Starts the jobs and cuts the victim's power. Resolves to the IDs of the jobs when the host is on again. */
async function cutPowerDuring(walk: Walk, victim: string, copies: readonly Copy[]): Promise<number[]> {
  const { site, cluster, model } = walk;
  const stall = site.stall!;
  const { ha } = (await cluster.call('config.get', {})).cluster;
  const managed = model.running.filter((instance) => {
    const { pnode, disk_template } = walk.row(instance);
    return pnode === victim && !isLocal(disk_template) && !instance.was_converted_live;
  });
  const jobs: number[] = [];
  stall.begin();
  for (const { op } of copies) {
    jobs.push(await cluster.submit(op));
    walk.note(`job ${jobs.at(-1)}: ${JSON.stringify(op)}`);
    await eventually(async () => assert.ok(stall.count() >= jobs.length, `job ${jobs.at(-1)} does not copy`));
  }
  assert.ok((await cluster.call('queue.info', {})).running >= jobs.length, 'a stalled job has ended');
  await walk.strike({
    kind: 'outage',
    victim: { node: victim },
    moment: 0,
    async whileOff(died_at) {
      await Promise.all(managed.map((each) => checkFailsOver(walk, each, died_at, horizonMs(ha, ha))));
      stall.end();
    },
  });
  return jobs;
}

/** Runs the jobs through an outage of `victim`, and resolves to those that have failed. */
async function runThroughOutage(walk: Walk, victim: string, copies: readonly Copy[]): Promise<Copy[]> {
  const jobs = await cutPowerDuring(walk, victim, copies);
  walk.view = await settle(walk.cluster);
  const lost = [
    victim,
    ...walk.view.node.filter(({ health }) => health !== 'member').map(({ name }) => name),
  ];
  const failed: Copy[] = [];
  for (const [at, copy] of copies.entries()) {
    const { id, status, ops } = await walk.cluster.call('job.watch', { job: jobs[at]! });
    walk.note(`job ${id}: ${status} ${JSON.stringify(ops[0]!.result)}`);
    await copy.record(status === 'success');
    if (status === 'success') continue;
    assert.ok(
      lost.some((node) => copy.nodes.includes(node)),
      `job ${id} failed, but did not need ${victim}`,
    );
    failed.push(copy);
  }
  return failed;
}

async function repeat(walk: Walk, copy: Copy): Promise<void> {
  let has_succeeded = false;
  await insist(
    walk,
    () => has_succeeded,
    async () => {
      has_succeeded = await walk.job(copy.op);
      await copy.record(has_succeeded);
    },
  );
}

async function tidyUp(walk: Walk): Promise<void> {
  const { model } = walk;
  for (const name of Object.values(names)) {
    for (const backup of model.backups.filter((each) => each.name === name)) {
      const op = { OP_ID: 'OP_BACKUP_DELETE', instance_name: name, target: backup.target, ids: [backup.id] };
      await insist(
        walk,
        () => !model.backups.includes(backup),
        () => deleteBackups(walk, op, [backup]),
      );
    }
    const instance = model.named(name);
    if (instance)
      await insist(
        walk,
        () => !walk.has(name),
        () => remove(walk, instance),
      );
  }
}

export const busy_outage: Operation = {
  name: 'busy-outage',
  weight: 0.5,
  opcodes: ['OP_BACKUP_CREATE', 'OP_BACKUP_RESTORE', 'OP_INSTANCE_CLONE'],
  isFor: (site) => site.stall !== undefined,
  async run(walk) {
    const { dice, site, model } = walk;
    walk.fault = null;
    await walk.allHealthy();
    const node = dice.pick(site.nodes);
    const cloned = await addGuest(walk, names.cloned, node);
    await addGuest(walk, names.saved, node);
    const target = dice.pick(site.targets).name;
    await insist(
      walk,
      () => model.backups.at(-1)?.owner === cloned.owner,
      () => backUp(walk, sourceOf(cloned), target),
    );
    await walk.allHealthy();

    const restore = restoreOf(walk, model.backups.at(-1)!);
    const backups = model.instances.filter((each) => each !== cloned).map((each) => backupOf(walk, each));
    const copies = [cloneOf(walk, cloned), restore, ...backups];
    const failed = await runThroughOutage(walk, walk.row(cloned).pnode, copies);
    // Repeat the failed jobs, because only the next backup removes the unfinished file of a dead host. Skip
    // the restore, which may name that host, and the host accepts no instance for some time.
    for (const copy of failed) if (copy !== restore) await repeat(walk, copy);
    await checkAll(walk);
    await tidyUp(walk);
  },
};
