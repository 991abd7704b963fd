/** Runs command lines in this process, as root on a host or from a workstation. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { awaitRemoteApi, labWeb } from '../../../cli/lab/web.ts';
import { diskItem, envelope, memory, system } from '../../../cli/ovf/testing/packages.ts';
import { shellWords } from '../../../cli/runtime/examples.ts';
import { type RunOptions, type RunResult, runCli } from '../../../cli/testing/fake-agent.ts';
import { type Lab, waitUntil } from '../../cluster/support.ts';

export type Run = (line: string, options?: RunOptions) => Promise<RunResult>;

const argvOf = (line: string): string[] => shellWords(line).map((word) => word.replace(/^'(.*)'$/, '$1'));

export function onHost(lab: Lab, node = 'n1'): Run {
  return (line, options) =>
    runCli(lab.node(node).socket, argvOf(line), { cwd: lab.dir, input_ends: true, ...options });
}

/** Returns the standard output. */
export async function succeed(run: Run, line: string, options?: RunOptions): Promise<string> {
  const { status, out, err } = await run(line, options);
  assert.equal(status, 0, `${line}: ${out}${err}`);
  return out.trim();
}

/**
 * Adds a remote with a new token, and returns a function that runs commands through it.
 * @param rights The remaining arguments of `token add`.
 */
export async function onWorkstation(lab: Lab, name: string, rights: string, node = 'n1'): Promise<Run> {
  await waitUntil(() => awaitRemoteApi(lab), 'the remote API');
  const url = (await labWeb(lab))[node];
  const env = { SKEIN_CONFIG_DIR: join(lab.dir, 'workstation'), SKEIN_REMOTE: name };
  const run: Run = (line, options) =>
    runCli(null, argvOf(line), { cwd: lab.dir, input_ends: true, env, ...options });
  const file = join(lab.dir, `${name}.token`);
  writeFileSync(file, await succeed(onHost(lab), `token add ${name} --expires never ${rights}`));
  const fingerprint = await succeed(run, `remote fingerprint ${url}`);
  await succeed(run, `remote add ${name} ${url} --fingerprint ${fingerprint} --token-file ${file}`);
  return run;
}

/** Writes disk.img, app.ovf, whose machine has that image on three disks, and a domain of libvirt. */
export function writeAppliance(dir: string): void {
  writeFileSync(join(dir, 'disk.img'), Buffer.alloc(1 << 20, 0xf4));
  const ids = ['a', 'b', 'c'];
  const descriptor = envelope(
    ['o:id="file" o:href="disk.img"'],
    ids.map((id) => `o:diskId="${id}" o:fileRef="file" o:capacity="16777216"`),
    system('app', memory(128), ...ids.map(diskItem)),
  );
  writeFileSync(join(dir, 'app.ovf'), descriptor);
  writeFileSync(
    join(dir, 'app.xml'),
    `<domain type="kvm"><name>app</name><memory unit="MiB">128</memory><os><type>hvm</type></os><devices>
      <disk type="file"><source file="${dir}/disk.img"/><target dev="vda"/></disk></devices></domain>`,
  );
}
