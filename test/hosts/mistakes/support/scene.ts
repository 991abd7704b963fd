/** The lab of one mistake. The guests run on n3, the mistake is made on n2, and n1 stays healthy. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import type { TestContext } from 'node:test';
import { runTool } from '../../../../cli/lab/run-tool.ts';
import { installed } from '../../../cluster/installation.ts';
import { allMembers, cliOk, keeperPid, type Lab, withLab } from '../../../cluster/support.ts';

export const [healthy, faulty, dying] = ['n1', 'n2', 'n3'] as const;

export interface Scene {
  readonly lab: Lab;
  /** Runs a command whose arguments are separated by spaces. `$LAB` stands for the lab's directory. */
  skein(line: string): Promise<string>;
  /**
   * Runs a script with the mounts and the network of a host, by default the faulty one. It has `$LAB`, and
   * the host's number as `$N`.
   */
  sh(script: string, node?: string): Promise<string>;
  onEachHost(script: string): Promise<void>;
  /** The arguments that run a program on a host. */
  enter(node: string): readonly [string, ...string[]];
  /** Starts a program that is killed before the lab is taken down. */
  start(argv: readonly string[]): ChildProcessWithoutNullStreams;
}

/** Each host gets a data directory that can be filled. The arguments are `skeind --data DIR …`. */
const with_own_data = 'mount -t tmpfs -o size=512m,mode=0700 data "$3" && exec "$@"';

export async function createScene(t: TestContext): Promise<Scene> {
  const children: ChildProcessWithoutNullStreams[] = [];
  t.after(() => {
    for (const child of children) child.kill('SIGKILL');
  });
  const daemon = ['sh', '-c', with_own_data, 'sh', installed('skeind')];
  const lab = await withLab(t, { hypervisor: 'kvm', namespaces: true, daemon });
  // Use a larger margin, because an agent may stall for seconds on a busy machine, and its guests must not
  // fail over too early.
  await cliOk(lab, healthy, ['cluster', 'modify', '--ha', 'margin_ms=6000']);
  await allMembers(lab, healthy);
  const enter: Scene['enter'] = (node) => [
    'nsenter',
    `--target=${keeperPid(lab, node)}`,
    '--mount',
    '--net',
    '--',
  ];
  const sh: Scene['sh'] = (script, node = faulty) =>
    runTool([...enter(node), 'env', `LAB=${lab.dir}`, `N=${lab.node(node).index}`, 'sh', '-euc', script]);
  return {
    lab,
    enter,
    sh,
    skein: (line) =>
      cliOk(
        lab,
        healthy,
        line
          .trim()
          .split(/ +/)
          .map((word) => word.replaceAll('$LAB', lab.dir)),
      ),
    async onEachHost(script) {
      for (const { name } of lab.nodes) await sh(script, name);
    },
    start([program, ...args]) {
      const child = spawn(program!, args);
      children.push(child);
      return child;
    },
  };
}
