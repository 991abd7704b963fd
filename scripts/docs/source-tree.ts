/**
 * Generates the source tree in docs/architecture.md. The folders are read from the checkout, so none can be
 * missing.
 */
import { globSync } from 'node:fs';
import { basename, join } from 'node:path';

const root = join(import.meta.dirname, '../..');
const text_column = 16;

/** These folders get a line of their own, in this order. Their other subfolders are only listed. */
const purposes: Readonly<Record<string, string>> = {
  src: 'the programs that run on a host',
  'src/consensus': 'Raft',
  'src/config': 'the replicated state as pure functions; a subject has its schemas, tables and commands',
  'src/placement': 'the choice of nodes, as pure functions',
  'src/ops': 'jobs and their engine',
  'src/ops/opcodes': 'the operations of a job',
  'src/ops/verbs': 'what a node can do for a step',
  'src/ops/members': 'what the members of a project may submit, and what their jobs may say',
  'src/drivers': 'the outside world',
  'src/drivers/hypervisor': 'the hypervisors',
  'src/drivers/storage': 'the disk templates',
  'src/runtime': 'clocks, timers and framing, which all programs share',
  'src/mesh': 'authenticated connections between the agents',
  'src/gate': 'the disk gate, a program that replicates the writes of mirrored disks',
  'src/keeper': 'the keeper, a program that starts and fences guests',
  'src/node': 'the agent, in five layers',
  'src/node/start': 'wires the parts together',
  'src/node/services': 'answers users, programs and monitoring',
  'src/node/cluster': 'decides who is in the cluster and who may run a guest',
  'src/node/local': "acts on this host's guests, disks and networks",
  'src/node/base': 'declares and stores what the other layers share',
  'src/ganeti': "import and export of Ganeti's configuration",
  'src/errors': 'the stable reasons of errors, and what follows from them',
  'src/text': 'decoding, limits and escaping of untrusted text',
  bin: 'the launchers of skein and skeind',
  cli: "the command line, Ganeti's programs and the lab",
  ui: 'the web interface; pages.ts lists its pages',
  terraform: 'the provider for Terraform and OpenTofu',
  monitoring: 'rules for Prometheus and a dashboard for Grafana',
  sim: 'the simulators',
  'sim/cluster': 'whole agents on simulated hosts',
  test: 'tests of whole clusters',
  bench: 'benchmarks',
  scripts: 'the build, the checks and the test runner',
  docs: 'this manual',
};

function linesOf(folder: string, purpose: string): readonly string[] {
  if (globSync(`${folder}/*`, { cwd: root }).length === 0)
    throw new Error(`${folder} does not exist. Remove it from scripts/docs/source-tree.ts.`);
  // A folder is found by its contents, because git does not record an empty one.
  const found = globSync('*/*', { cwd: join(root, folder) }).map((path) => path.split('/')[0]!);
  const listed = [...new Set(found)]
    .filter((name) => name !== 'testing' && !(`${folder}/${name}` in purposes))
    .sort()
    .map((name) => `${name}/`);
  const label = `${'  '.repeat(folder.split('/').length - 1)}${basename(folder)}/`;
  const wrapped = listed.join(' ').match(/\S.{0,90}(?= |$)/g) ?? [];
  return [label.padEnd(text_column) + purpose, ...wrapped.map((line) => ' '.repeat(text_column + 2) + line)];
}

export function sourceTree(): string {
  const lines = Object.entries(purposes).flatMap(([folder, purpose]) => linesOf(folder, purpose));
  return ['```text', ...lines, '```'].join('\n');
}
