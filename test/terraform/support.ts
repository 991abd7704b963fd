/** Shared helpers for the tests of the Terraform provider. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createWorkspace, type Workspace } from '../../terraform/testing/workspace.ts';
import { cliOk, type Lab } from '../cluster/support.ts';

export const skein = (lab: Lab, line: string, node = 'n1'): Promise<string> =>
  cliOk(lab, node, line.split(' '));

/** Tests run once with each of these tokens. The member is an administrator of the project `team`. */
export const callers = [
  { caller: "an administrator's token", is_member: false },
  { caller: "a project's token", is_member: true },
] as const;

export async function addTeam(lab: Lab): Promise<void> {
  await skein(lab, 'cluster modify --require-authentication yes');
  await skein(lab, 'project add team');
}

/** Adds a routed network, and makes it the only one of the project. */
export async function addTeamNetwork(
  lab: Lab,
  name: string,
  options = '--network 192.0.2.0/24',
): Promise<void> {
  await skein(lab, `network add ${options} ${name}`);
  await skein(lab, `network connect --nic-parameters mode=routed,link=100 ${name}`);
  await skein(lab, `project modify --networks ${name} team`);
}

export async function teamToken(lab: Lab, role: 'viewer' | 'admin', project = 'team'): Promise<string> {
  return (
    await lab.node('n1').call('api-token.add', { name: `t-${randomUUID().slice(0, 8)}`, project, role })
  ).token;
}

export async function workspaceOf(lab: Lab, is_member: boolean): Promise<Workspace> {
  const workspace = await createWorkspace(lab);
  if (is_member) workspace.env['SKEIN_API_TOKEN'] = await teamToken(lab, 'admin');
  return workspace;
}

export const importsOf = (resources: Readonly<Record<string, { readonly name: string }>>): string =>
  Object.entries(resources)
    .map(([type, { name }]) => `import {\n to = skein_${type}.it\n id = "${name}"\n}\n`)
    .join('');

/** Declares one resource of each given type, as `skein_TYPE.it`. */
export function declare({ dir }: Workspace, resources: Readonly<Record<string, object>>): void {
  const resource = Object.fromEntries(
    Object.entries(resources).map(([type, it]) => [`skein_${type}`, { it }]),
  );
  writeFileSync(join(dir, 'resources.tf.json'), JSON.stringify({ resource }));
}

export async function assertNoChanges({ tofu }: Workspace, ...options: string[]): Promise<void> {
  assert.match(await tofu('plan', '-detailed-exitcode', ...options), /No changes/);
}

/** Applies the configuration, and checks that a second plan is empty. */
export async function converge(workspace: Workspace): Promise<string> {
  const output = await workspace.tofu('apply', '-auto-approve');
  await assertNoChanges(workspace);
  return output;
}

/** Asks the cluster itself for the fields that `expected` has. */
export async function assertFields(
  lab: Lab,
  what: 'instance' | 'network' | 'schedule' | 'firewall' | 'project' | 'image',
  name: string,
  expected: object,
): Promise<void> {
  const fields = Object.keys(expected);
  const { data } = await lab.node('n1').call('query2', { what, fields, filter: null, names: [name] });
  assert.deepEqual(Object.fromEntries(fields.map((field, at) => [field, data[0]?.[at]?.[1]])), expected);
}

export function imageFile({ dir }: Pick<Workspace, 'dir'>): string {
  const path = join(dir, 'image.raw');
  const boot_sector = Buffer.alloc(1024 * 1024);
  // The guest halts at once: cli, hlt.
  boot_sector.set([0xfa, 0xf4]);
  boot_sector.set([0x55, 0xaa], 510);
  writeFileSync(path, boot_sector);
  return path;
}
