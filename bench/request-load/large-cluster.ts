/**
 * Fills a lab with instances, a job history and callers. It uses a few large Raft entries, because jobs would
 * take many minutes.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Lab, LabNode } from '../../cli/lab/lab.ts';
import type { Command } from '../../src/config/commands.ts';
import { limits } from '../../src/config/limits.ts';
import type { Node } from '../../src/config/model.ts';
import { Browser } from '../../src/node/services/rapi/testing/browser.ts';
import { runJob } from '../fake-guests.ts';
import type { Caller } from './callers.ts';
import { instance_count, instanceName, password, project, running_count, times } from './case.ts';

/** The heap limit of the agents. An agent that needs more crashes. */
export const heap_cap_mib = 512;

const per_entry = 100;
const ops_per_job = 16;
const timeout_ms = 120_000;

/** The command that starts a host of the lab with the memory cap, the probe and the methods for tests. */
export function cappedDaemon(skeind: string): readonly string[] {
  const probe = fileURLToPath(new URL('agent-probe.cjs', import.meta.url));
  const options = `--max-old-space-size=${heap_cap_mib} --require ${JSON.stringify(probe)}`;
  return ['env', 'SKEIN_TEST=1', `NODE_OPTIONS=${options}`, skeind];
}

const nowS = (): number => Date.now() / 1000;

async function commit(leader: LabNode, commands: readonly Command[]): Promise<void> {
  await leader.call('test.propose', { command: { type: 'batch', time: nowS(), commands } }, { timeout_ms });
}

async function commitAll(leader: LabNode, commands: readonly Command[]): Promise<void> {
  for (let at = 0; at < commands.length; at += per_entry)
    await commit(leader, commands.slice(at, at + per_entry));
}

/** The instances that will run are diskless. The disks of the others exist only in the configuration. */
function addition(lab: Lab, at: number, node: Node, network: string): Command {
  const [uuid, name] = [randomUUID(), instanceName(at)];
  const mac = `aa:00:00:${at.toString(16).padStart(6, '0').match(/../g)!.join(':')}`;
  const disks = times(at < running_count ? 0 : 1, () => ({
    uuid: randomUUID(),
    name: null,
    dev_type: 'sharedfile',
    size: 1,
    mode: 'rw' as const,
    logical_id: ['loop', join(lab.dir, 'shared', name, 'disk0')],
    iv_name: 'disk/0',
    instance: uuid,
  }));
  return {
    type: 'instance-add',
    time: nowS(),
    boot: node.boot,
    disks,
    instance: {
      uuid,
      name,
      tags: ['web', `team:${at % 40}`],
      primary_node: node.uuid,
      os: '',
      hypervisor: 'fake',
      hvparams: {},
      beparams: { minmem: 1, maxmem: 1 },
      osparams: {},
      admin_state: 'down',
      admin_state_source: 'admin',
      disks: disks.map((disk) => disk.uuid),
      disk_template: disks[0]?.dev_type ?? 'diskless',
      nics: times(disks.length, () => ({
        uuid: randomUUID(),
        name: null,
        mac,
        ip: `10.20.${at >> 8}.${at & 255}`,
        network,
        nicparams: {},
      })),
    },
  };
}

export async function addInstances(lab: Lab, leader: LabNode): Promise<void> {
  await runJob(leader, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ipolicy: { 'vcpu-ratio': 4_096 } });
  await runJob(leader, { OP_ID: 'OP_NETWORK_ADD', network_name: 'lan', network: '10.20.0.0/16' });
  const { nodes, groups, networks } = await leader.call('config.get', {});
  const { uuid } = networks[0]!;
  const nicparams = { mode: 'bridged', link: 'br0' };
  await commit(leader, [{ type: 'network-connect', time: nowS(), uuid, group: groups[0]!.uuid, nicparams }]);
  await commitAll(
    leader,
    times(instance_count, (at) => addition(lab, at, nodes[at % nodes.length]!, uuid)),
  );
  await Promise.all(
    times(running_count, (at) =>
      runJob(leader, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: instanceName(at) }),
    ),
  );
}

/** Runs a job that does nothing, and returns its number. */
export async function newestJob(leader: LabNode): Promise<number> {
  const ops = [{ OP_ID: 'OP_TEST_DELAY', duration: 0 }];
  const { jobs } = await leader.call('submit', { request_id: randomUUID(), jobs: [{ ops }] });
  return (await leader.call('job.watch', { job: jobs[0]! }, { timeout_ms })).id;
}

/**
 * Replaces the history with as many jobs as the cluster keeps. Each is canceled in the entry that submits it.
 * @param owner the UUID of the project whose members may see them
 */
export async function fillJobHistory(leader: LabNode, owner?: string): Promise<void> {
  const first = (await newestJob(leader)) + 1;
  const jobOf = (at: number) => ({
    priority: 0,
    depends: [],
    reason: [],
    ...(owner && { project: owner }),
    ops: times(ops_per_job, () => ({
      OP_ID: 'OP_TAGS_DEL',
      kind: 'instance',
      name: instanceName(at),
      tags: ['old'],
    })),
  });
  for (let done = 0; done < limits.finished_jobs; done += per_entry) {
    const time = nowS();
    await commit(leader, [
      {
        type: 'job-submit',
        time,
        request_id: randomUUID(),
        jobs: times(per_entry, (at) => jobOf(done + at)),
      },
      ...times(per_entry, (at): Command => ({ type: 'job-cancel', time, job: first + done + at })),
    ]);
  }
}

/** Assigns all instances to a new project, which disables anonymous access. Returns the project's UUID. */
export async function addProject(leader: LabNode): Promise<string> {
  await runJob(leader, { OP_ID: 'OP_CLUSTER_SET_PARAMS', require_authentication: true });
  await runJob(leader, { OP_ID: 'OP_PROJECT_ADD', project_name: project, networks: ['lan'] });
  const { instances } = await leader.call('config.get', {}, { timeout_ms });
  await commitAll(
    leader,
    instances.map(({ uuid }) => ({ type: 'instance-project', time: nowS(), uuid, project })),
  );
  const { rows } = await leader.call('query', { resource: 'project', fields: ['uuid'] });
  return String(rows[0]!['uuid']);
}

const remoteCaller = (name: string, at: number, headers: Readonly<Record<string, string>>): Caller => ({
  name,
  remote: { address: `127.0.0.${10 + at}`, headers },
});

export const anonymousCallers = (count: number): readonly Caller[] =>
  times(count, (at) => remoteCaller(`anonymous${at}`, 10 + at, {}));

/**
 * Creates the callers: root, an administrator with a token and one with a session, an operator and a viewer
 * of the project, and an anonymous caller.
 */
export async function addCallers(leader: LabNode): Promise<readonly Caller[]> {
  const callers: Caller[] = [{ name: 'root', remote: null }];
  for (const wanted of [
    { name: 'admin', rights: ['*:*', 'instance:console'] },
    { name: 'operator', project, role: 'operator' },
    { name: 'viewer', project, role: 'viewer' },
  ] as const) {
    const { token } = await leader.call('api-token.add', wanted);
    callers.push(remoteCaller(wanted.name, callers.length, { authorization: `Bearer ${token}` }));
  }
  await leader.call('user.add', { name: 'user', password, rights: ['*:*', 'instance:console'] });
  const browser = new Browser(`https://${leader.address}:5080`);
  await browser.logIn('user', password);
  const session = { cookie: browser.cookie, 'x-csrf-token': browser.csrf_token, origin: browser.url };
  return [...callers, remoteCaller('user', callers.length, session), ...anonymousCallers(1)];
}
