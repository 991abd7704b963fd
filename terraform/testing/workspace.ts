/**
 * A directory in which real OpenTofu manages a lab. It gets the provider from a filesystem mirror, and knows
 * no registry.
 */

import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packageRoot } from '../../cli/lab/host.ts';
import type { Lab } from '../../cli/lab/lab.ts';
import { awaitRemoteApi } from '../../cli/lab/web.ts';
import { installed } from '../../test/cluster/installation.ts';

export const tofu_program: string = process.env['SKEIN_TEST_TOFU'] || 'tofu';
const header =
  'terraform {\n required_providers {\n skein = { source = "skein.internal/skein/skein" }\n}\n}\n';

export interface Workspace {
  readonly dir: string;
  readonly env: Record<string, string>;
  write(config: string): void;
  /** Runs OpenTofu and resolves to its output. Rejects with the output unless the exit status is 0. */
  tofu(...args: string[]): Promise<string>;
}

export async function addToken(lab: Lab, name: string, ...rights: string[]): Promise<string> {
  return (await lab.node('n1').call('api-token.add', { name, rights, expires_s: null })).token;
}

function runOnClient(
  { client }: Lab,
  cwd: string,
  env: Workspace['env'],
  argv: readonly string[],
): Promise<string> {
  const [program, ...args] = [...(client ? ['ip', 'netns', 'exec', client.namespace] : []), ...argv];
  return new Promise((resolve, reject) => {
    execFile(
      program!,
      args,
      { cwd, env, timeout: 150_000, killSignal: 'SIGKILL' },
      (error, stdout, stderr) =>
        error ? reject(new Error(`${stdout}${error.message}`)) : resolve(stdout + stderr),
    ).stdin?.end();
  });
}

/** Creates a workspace inside the lab's directory, so it is removed with the lab. */
export async function createWorkspace(lab: Lab): Promise<Workspace> {
  const dir = mkdtempSync(join(lab.dir, 'tofu-'));
  const env = {
    PATH: `${dirname(installed('skein'))}:${process.env['PATH']}`,
    HOME: dir,
    CHECKPOINT_DISABLE: '1',
    TF_INPUT: '0',
    TF_CLI_ARGS: '-no-color',
    SKEIN_ENDPOINTS: lab.nodes.map(({ address }) => address).join(),
    SKEIN_CA_FILE: join(dir, 'cluster.pem'),
    SKEIN_API_TOKEN: await addToken(lab, `tofu-${dir.slice(-6).toLowerCase()}`, '*:*'),
  };
  const run = (...argv: string[]): Promise<string> => runOnClient(lab, dir, env, argv);
  await awaitRemoteApi(lab);
  const shown = await run('openssl', 's_client', '-showcerts', '-connect', `${lab.node('n1').address}:5080`);
  writeFileSync(env.SKEIN_CA_FILE, shown.match(/-----BEGIN CERT.*?END CERTIFICATE-----\n/gs)!.join(''));
  const mirror = join(dir, '.terraform.d/plugins');
  cpSync(join(packageRoot(), 'dist/terraform'), mirror, { recursive: true });
  const write = (config: string): void => writeFileSync(join(dir, 'main.tf'), header + config);
  write('');
  // The lab's client namespace has no route to the outside, so there OpenTofu can safely search its default
  // locations.
  await run(tofu_program, 'init', ...(lab.client ? [] : [`-plugin-dir=${mirror}`]));
  return { dir, env, write, tofu: (...args) => run(tofu_program, ...args) };
}
