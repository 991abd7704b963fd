/**
 * Instances move in and out of one project, so the other operations also run on instances of a project. The
 * project has no network, so only instances without NICs join it.
 */
import type { Operation, Walk } from '../walk.ts';

export const project_name = 'shop';
const user = 'bob';

export const poolGrants = ({ site: { pools } }: Walk): object =>
  pools ? { pools: Object.fromEntries(pools.map(({ name }) => [name, 4_096])) } : {};

export async function addProject(walk: Walk): Promise<void> {
  if (walk.view.project.length > 0) return;
  await walk.cluster.must({ OP_ID: 'OP_CLUSTER_SET_PARAMS', require_authentication: true });
  await walk.job(
    { OP_ID: 'OP_PROJECT_ADD', project_name, ...poolGrants(walk) },
    { repeat: true, happened: () => walk.view.project.length > 0 },
  );
}

async function limitDisk(walk: Walk, disk: number | null): Promise<void> {
  const happened = (): boolean => (walk.view.project[0]?.quota.disk ?? null) === disk;
  await walk.job(
    { OP_ID: 'OP_PROJECT_SET_PARAMS', project_name, quota: { disk } },
    { repeat: true, happened },
  );
}

export const projects: readonly Operation[] = [
  {
    name: 'change-project',
    weight: 3,
    opcodes: ['OP_PROJECT_ADD', 'OP_INSTANCE_SET_PROJECT'],
    async run(walk) {
      const instance = walk.dice.pick(
        walk.model.instances.filter((each) => walk.row(each)['nic.macs'].length === 0),
      );
      const project = walk.row(instance).project === '' ? project_name : '';
      await addProject(walk);
      await walk.job(
        { OP_ID: 'OP_INSTANCE_SET_PROJECT', instance_name: instance.name, project },
        { happened: () => walk.row(instance).project === project },
      );
    },
  },
  {
    name: 'exceed-project-quota',
    weight: 1,
    opcodes: ['OP_PROJECT_SET_PARAMS'],
    async run(walk) {
      const { name } = walk.dice.pick(walk.view.instance.filter(({ project }) => project !== ''));
      await limitDisk(walk, 0);
      await walk.job(
        { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: name, disk: 0, amount: 4 },
        { refusal: /quota of disk space/ },
      );
      await limitDisk(walk, null);
    },
  },
  {
    name: 'grant-project-role',
    weight: 1,
    opcodes: ['OP_PROJECT_GRANT'],
    async run(walk) {
      const before = walk.dice.pick(walk.view.project).grants.length;
      if ((await walk.cluster.call('user.list', {})).users.length === 0)
        await walk.cluster.call('user.add', { name: user, password: 'only for this walk', rights: [] });
      await walk.job(
        {
          OP_ID: 'OP_PROJECT_GRANT',
          project_name,
          member: `user:${user}`,
          role: before === 0 ? 'viewer' : 'none',
        },
        { happened: () => walk.view.project[0]?.grants.length !== before },
      );
    },
  },
  {
    name: 'remove-project',
    weight: 1,
    opcodes: ['OP_PROJECT_REMOVE'],
    async run(walk) {
      const { name } = walk.dice.pick(walk.view.project);
      const refusal = walk.view.disk.some(({ project }) => project === name) && /still owns/;
      await walk.job(
        { OP_ID: 'OP_PROJECT_REMOVE', project_name },
        { refusal, happened: () => walk.view.project.length === 0 },
      );
    },
  },
];
