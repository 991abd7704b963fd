/** What the pruning and the schedules of a project delete from a real target. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awaitRemoteApi, labWeb } from '../../../cli/lab/web.ts';
import { withLab } from '../../cluster/support.ts';
import { skein } from '../../terraform/support.ts';
import { addUser, finished, succeeds } from './world.ts';

test("a project prunes neither its minimum, nor what the cluster keeps, nor another project's backups", async (t) => {
  const lab = await withLab(t, { nodes: 1, lease: 'default' });
  const run = (line: string) => skein(lab, line);
  await awaitRemoteApi(lab);
  await run('cluster modify --require-authentication yes');
  await run(`backup target add vault ${lab.dir}/vault --node n1`);
  await run('project add bank --backup-targets vault');
  await run('project add shop --backup-targets vault --backup-limits min_keep=2');
  assert.match(await run('project info shop'), /Backup limits: .*min_keep=2/);
  const ann = await addUser(lab, (await labWeb(lab))['n1']!, 'ann');
  await run('project grant shop user:ann admin');
  await run('instance add -t file -s 1M --no-install --no-start --no-nics -B memory=64 web');
  for (const [project, count] of [
    ['bank', 3],
    ['shop', 4],
  ] as const) {
    await run(`project assign ${project} web`);
    for (let made = 0; made < count; made++) await run('backup create --target vault web');
  }
  async function leftAfter(op: object): Promise<number[]> {
    await finished(lab, succeeds(ann, 'POST /skein/v1/jobs', { ops: [op] }));
    const { backups } = await lab.node('n1').call('backup.list', {});
    return [...Map.groupBy(backups, ({ project }) => project).values()].map(({ length }) => length);
  }
  const prune = { OP_ID: 'OP_BACKUP_PRUNE', instance_name: 'web', target: 'vault', keep_last: 1 };
  await run('backup schedule add central --target vault --at yearly --all');
  assert.deepEqual(await leftAfter(prune), [3, 4]);
  await run('backup schedule modify central --keep-last 3');
  assert.deepEqual(await leftAfter(prune), [3, 3]);
  await run('backup schedule remove central');
  assert.deepEqual(await leftAfter(prune), [3, 2]);
  await run('backup schedule add own --project shop --target vault --at yearly --all --keep-last 1');
  assert.deepEqual(await leftAfter({ OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name: 'own' }), [3, 2]);
  await assert.rejects(run('project remove shop'), /backup schedule own/);
});
