/** Benchmarks listing instances over HTTPS, as a member of one project and as an administrator. */
import { randomUUID } from 'node:crypto';
import type { Lab, LabNode } from '../../cli/lab/lab.ts';
import { awaitRemoteApi, labWeb } from '../../cli/lab/web.ts';
import type { OpInput } from '../../src/config/model.ts';
import { instanceName } from '../../src/ganeti/testing/document.ts';
import { Browser } from '../../src/node/services/rapi/testing/browser.ts';
import { nowMs } from '../clock.ts';
import type { BenchContext, Figure } from '../figure.ts';
import { fill } from '../fill.ts';
import { measureSeries } from '../measure.ts';
import { settled, withLab } from '../skein-lab.ts';

const projects = 100;
const instances = 4_000;
const each = instances / projects;
const warm_rounds = 5;
const password = 'only for this benchmark';
const list =
  'GET /2/query/instance?fields=name,project,status,pnode,be/vcpus,be/maxmem,disk.sizes,nic.ips,tags';

async function runJobs(node: LabNode, lists: readonly (readonly OpInput[])[]): Promise<void> {
  const { jobs } = await node.call('submit', {
    request_id: randomUUID(),
    jobs: lists.map((ops) => ({ ops })),
  });
  for (const job of jobs) {
    const { status, ops } = await node.call('job.watch', { job }, { timeout_ms: 300_000 });
    if (status !== 'success')
      throw new Error(`job ${job}: ${JSON.stringify(ops.map(({ result }) => result))}`);
  }
}

function projectOps(at: number): readonly OpInput[] {
  const project = `team${at}`;
  return [
    { OP_ID: 'OP_PROJECT_ADD', project_name: project, networks: ['lan'] },
    {
      OP_ID: 'OP_PROJECT_GRANT',
      project_name: project,
      member: at === 0 ? 'user:member' : 'user:other',
      role: 'viewer',
    },
    ...Array.from({ length: each }, (_, own) => ({
      OP_ID: 'OP_INSTANCE_SET_PROJECT',
      instance_name: instanceName(at * each + own),
      project,
    })),
  ];
}

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  const { leader, followers } = await settled(lab);
  await awaitRemoteApi(lab);
  const browser = new Browser((await labWeb(lab))[followers[0]!.name]!);
  async function listAs(user: string, title: string, rows: number): Promise<void> {
    await browser.logIn(user, password);
    const times = measureSeries(context, `projects/${title}`, 'ms', null);
    for (let round = -warm_rounds; round < context.trials; round++) {
      const begun_ms = nowMs();
      const { body, text } = await browser.ask(list);
      if (round >= 0) times.add(nowMs() - begun_ms);
      if ((body['data'] as unknown[] | undefined)?.length !== rows)
        throw new Error(`expected ${rows} rows: ${text.slice(0, 200)}`);
    }
    times.emit(`${rows} rows, including the TLS handshake`);
  }
  for (const name of ['admin', 'member', 'other'])
    await leader.call('user.add', { name, password, rights: name === 'admin' ? [name] : [] });
  await fill(lab, leader, lab.nodes.length, instances);
  await runJobs(leader, [[{ OP_ID: 'OP_CLUSTER_SET_PARAMS', require_authentication: true }]]);
  await listAs('admin', 'administrator without projects', instances);
  await runJobs(
    leader,
    Array.from({ length: projects }, (_, at) => projectOps(at)),
  );
  await listAs('admin', 'administrator', instances);
  await listAs('member', 'member of one project', each);
  await listAs('other', 'member of all other projects', instances - each);
}

export const member_list: Figure = {
  name: 'projects',
  summary: `the list of instances for a member and an administrator, with ${projects} projects and ${instances} instances`,
  root: false,
  needs: [],
  run: (context) => withLab((lab) => measure(context, lab)),
};
