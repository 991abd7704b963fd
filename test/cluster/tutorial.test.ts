/**
 * Follows docs/guide/tutorial.md on three lab hosts that start without a cluster. Each `skein` command runs
 * on the host that its block names, and must print what the page shows. The two tables list all that a lab
 * does differently.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { packageRoot } from '../../cli/lab/host.ts';
import { fileDir } from '../../cli/lab/layout.ts';
import { cli, type Lab, patience_ms, sleep, withLab } from './support.ts';
import { countOnConsole } from './support-guest.ts';

const skip =
  (process.getuid?.() !== 0 && 'needs root') || (!existsSync('/usr/bin/qemu-system-x86_64') && 'needs QEMU');

/** Returns pairs of a text on the page and its replacement in the lab. */
function substitutions(lab: Lab): readonly (readonly [string, string])[] {
  const storage = `--file-storage-dir ${fileDir(lab.dir)}`;
  return [
    ['192.0.2.11', lab.node('n1').address],
    ['host check', `host check ${storage}`],
    ['cluster init', `cluster init ${storage}`],
    // Debian needs a package mirror, and a guest of its size is slow to copy and to emulate.
    ['-s 4g -B memory=1g -o skein-debian', '--ignore-ipolicy -s 64m -B memory=128m -o skein-busybox'],
    ['-O "gateway=192.0.2.1,ssh_key=$(cat web1-key.pub)"', ''],
    // The three hosts share this machine's cores, and their guests are emulated.
    ['skein cluster burnin', 'skein cluster burnin --parallel --disk-size 8m'],
  ];
}

type StandIn = (lab: Lab, node: string) => Promise<unknown>;
const nothing: StandIn = () => Promise.resolve();

/** The action that replaces each command other than `skein`. The commands themselves are never run. */
const stand_ins: readonly (readonly [RegExp, StandIn])[] = [
  // The lab's hosts have Skein and the bridge already.
  [/^(npm|apt|gpg) |^for host .* scp |^reboot$/, nothing],
  // The tests of the package run these lines in containers.
  [/^(cp|echo) .*\/etc\/apt\//, nothing],
  [/^ssh-keygen /, nothing],
  [/^ssh /, (lab, node) => countOnConsole(lab, node, 'web1', 1)],
  [/^systemctl poweroff /, (lab, node) => labPowerOff(lab, node)],
];

interface Step {
  /** The block's first line after "# on", such as `n1` or `every host`. */
  readonly where: string;
  readonly command: string;
  /** The output that follows the block, for its last command. */
  readonly output: string;
}

function readSteps(page: string): readonly Step[] {
  const blocks = page.matchAll(/^```sh\n(.*)\n([^`]*)\n```\n(?:\n```text\n([^`]*)\n```)?/gm);
  return [...blocks].flatMap(([, heading = '', body = '', output = '']) => {
    assert.match(heading, /^# on /);
    const where = heading.slice('# on '.length);
    const commands = body.replaceAll('\\\n', '').split('\n');
    return commands.map((command, at) => ({
      where,
      command,
      output: at === commands.length - 1 ? output : '',
    }));
  });
}

function nodesOf(lab: Lab, where: string): readonly string[] {
  if (where === 'every host') return lab.nodes.map(({ name }) => name);
  return [where === 'the workstation' ? 'n1' : where.replace(/,.*/, '')];
}

/**
 * Whether the lines of `expected` are in `actual`. Column widths and numbers may differ, and `...` is any
 * text.
 */
function shows(actual: string, expected: string): boolean {
  const parts = expected.split('...').map((part) =>
    part
      .trim()
      .split(/\s+/)
      .map((word) =>
        word
          .split(/\b\d+(?:\.\d+)?\b/)
          .map(RegExp.escape)
          .join('[\\d.]+'),
      )
      .join('\\s+'),
  );
  return new RegExp(parts.join('[^]*'), 'm').test(actual);
}

/**
 * Runs a command and returns its output. A read-only command is repeated until it shows `expected`, as a
 * reader would while a change takes effect.
 */
async function run(lab: Lab, node: string, command: string, expected: string): Promise<string> {
  const args = command.trim().split(/\s+/).slice(1);
  const deadline = Date.now() + (/ (list|verify)\b/.test(command) ? 2 * patience_ms : 0);
  for (;;) {
    const { code, stdout, stderr } = await cli(lab, node, args, { timeout_ms: 6 * patience_ms });
    if (code === 0 && shows(stderr + stdout, expected)) return stdout;
    assert.ok(
      Date.now() < deadline,
      `${command} on ${node} exited with ${code} and printed:\n${stderr}${stdout}\nThe tutorial shows:\n${expected}`,
    );
    await sleep(1_000);
  }
}

test('the tutorial works as it is written', { skip, timeout: 580_000 }, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', init: false });
  let page = readFileSync(join(packageRoot(), 'docs/guide/tutorial.md'), 'utf8').replace(
    /\bhost(\d)/g,
    'n$1',
  );
  for (const [text, replacement] of substitutions(lab)) {
    assert.ok(page.includes(text), `the tutorial no longer contains ${text}`);
    page = page.replaceAll(text, replacement);
  }
  const steps = readSteps(page);
  assert.equal(steps.filter(({ output }) => output !== '').length, page.match(/^```text$/gm)?.length);

  let token = '';
  for (const { where, command, output } of steps) {
    const booted = /once (\w+) has booted/.exec(where)?.[1];
    if (booted !== undefined) await labPowerOn(lab, booted);
    for (const node of nodesOf(lab, where)) {
      if (command.startsWith('skein ')) {
        const printed = await run(lab, node, command.replace('TOKEN', token), output);
        token = /^\s*skein join (\S+)$/m.exec(printed)?.[1] ?? token;
      } else {
        const [, standIn] = stand_ins.find(([pattern]) => pattern.test(command)) ?? [];
        assert.ok(standIn, `the lab has no stand-in for: ${command}`);
        await standIn(lab, node);
      }
    }
  }
});
