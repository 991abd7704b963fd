/**
 * Follows docs/guide/tutorial.md on three fresh hosts with systemd. Each command runs unchanged, on a
 * terminal of the host that its block names, and must print what the page shows.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { slow_ms } from '../acceptance/hosts.ts';
import { checkout } from '../support/apt-repository.ts';
import { containerSkipReason, until } from '../support/systemd-container.ts';
import type { SystemdHost } from '../support/systemd-hosts.ts';
import { startSite } from './site.ts';

interface Step {
  /** The block's first line after "# on", such as `host1` or `every host`. */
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
function type(host: SystemdHost, command: string, expected: string): Promise<string> {
  async function attempt(): Promise<string> {
    const raw = await host.run(['expect', '/share/reader.exp', `cd; ${command}`], 2 * slow_ms);
    // A terminal overwrites the lines that show progress. The notice appears only on a busy machine.
    const printed = stripVTControlCharacters(raw)
      .replace(/\r+\n/g, '\n')
      .replace(/.*\r|skein: still waiting for an answer.*\n/g, '');
    assert.ok(shows(printed, expected), `${command} printed:\n${printed}\nThe tutorial shows:\n${expected}`);
    console.log(`${host.name}# ${command}\n${command.startsWith('apt ') ? '' : printed}`);
    return printed;
  }
  return / (list|cluster verify)\b/.test(command) ? until(command, attempt, slow_ms, 2_000) : attempt();
}

const page = readFileSync(join(checkout, 'docs/guide/tutorial.md'), 'utf8');
const steps = readSteps(page);
const short_way = steps.slice(0, steps.findIndex(({ command }) => command.startsWith('ssh ')) + 1);

test('twelve commands lead to the login, and the README shows them', () => {
  assert.equal(steps.filter(({ output }) => output !== '').length, page.match(/^```text$/gm)?.length);
  assert.equal(
    short_way.reduce((sum, { where }) => sum + (where === 'every host' ? 3 : 1), 0),
    12,
  );
  const [, block] = /\*\*Install it\*\*[^`]*```sh\n([^`]*)/.exec(
    readFileSync(join(checkout, 'README.md'), 'utf8'),
  )!;
  const shown = block.replace(/ *#.*/g, '').split('\n').filter(Boolean);
  assert.deepEqual(shown, [...new Set(short_way.map(({ command }) => command))]);
});

test('the tutorial works as it is written', { skip: containerSkipReason() }, async () => {
  await using cleanup = new AsyncDisposableStack();
  const hosts = await startSite(cleanup);
  const [first] = hosts;
  const named = (name: string) => hosts.find((host) => host.name === name)!;
  const fields = (names: string) => first.sh(`skein instance list --no-headers --separator , -o ${names}`);

  const tokens: string[] = [];
  for (const { where, command, output } of short_way) {
    const in_checkout = where === 'the workstation';
    for (const host of where === 'every host' ? hosts : [in_checkout ? first : named(where)]) {
      const line = command.replace('TOKEN', () => tokens.shift()!);
      const printed = await type(host, in_checkout ? `cd skein; ${line}` : line, output);
      tokens.push(...(printed.match(/(?<=^skein join )\S+/gm) ?? []));
      // A container has neither KVM nor a time service.
      assert.doesNotMatch(printed, /WARNING(?! (kvm|clock):)|npm (WARN|warn)/);
      if (command.startsWith('ssh ')) assert.match(printed, /^1 logins$/m);
      if (command.startsWith('skein launch')) assert.ok(printed.endsWith(short_way.at(-1)!.command), printed);
    }
  }
  assert.equal(await fields('disk_template,protected,be/vcpus'), 'mirror,Y,1');
  assert.equal(await first.sh('skein backup schedule list --no-headers -o instances nightly'), 'web1');

  // Skein chooses the guest's hosts. On the page, it begins on host2 and migrates to host3.
  const [host2, host3] = (await fields('pnode,snodes')).split(',').map(named);
  for (const { where, command, output } of steps.slice(short_way.length)) {
    if (where.endsWith('once all hosts are on')) await host3.boot();
    if (where === 'the primary node') {
      // The command does not return.
      await host3.sh(command).catch(() => undefined);
      await host3.poweredOff(slow_ms);
    } else {
      const expected = output.replace(/host[23]/g, (name) => ({ host2, host3 })[name].name);
      await type(where === 'another host' ? host2 : first, command, expected);
    }
  }
  await until('the second login', () => type(first, short_way.at(-1)!.command, ''), slow_ms, 5_000).then(
    (printed) => assert.match(printed, /^2 logins$/m, 'the guest has lost what it wrote before the failover'),
  );
});
