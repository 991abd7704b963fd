/**
 * The programs that reboot a host of a lab, as an operator's would a real one: its own, which
 * `skein maintenance run` runs on the host, and Ganeti's out-of-band program, which runs on another. Both
 * start `skein lab power` outside of the hosts, since everything inside of one ends.
 */

import { chmodSync, readlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { shellWord } from '../../src/text/escape.ts';
import { labProgram } from './host.ts';
import { healthProgram, type NodeLayout, oobProgram, poweroffProgram, rebootProgram } from './layout.ts';

/** Where processes of the lab's maker run: the network namespace that is no host's. */
function outside(): readonly string[] {
  const namespace = '/proc/1/ns/net';
  try {
    const same = readlinkSync(namespace) === readlinkSync('/proc/self/ns/net');
    return same ? ['nsenter', `--net=${namespace}`, '--'] : [];
  } catch {
    // Not permitted to look: then the lab has no namespaces either.
    return [];
  }
}

/** What the next boot needs and programs of an agent are not given. */
function exports(): readonly string[] {
  return Object.entries(process.env)
    .filter(
      ([name]) => /^SKEIN_[A-Z_]+$/.test(name) && name !== 'SKEIN_SOCKET' && name !== 'SKEIN_BOOT_ID_FILE',
    )
    .map(([name, value]) => `export ${name}=${shellWord(value ?? '')}`);
}

/**
 * `oob power-status|power-on|power-off|power-cycle NODE`. A host is off once all its processes have ended;
 * the first word of its record says that it is to be.
 */
export function writeOobProgram(dir: string, namespaces: boolean): void {
  const skein = labProgram('skein');
  const start = [...(namespaces ? outside() : []), 'setsid', '--fork', skein, 'lab', 'power'].map(shellWord);
  const lines = [
    '#!/bin/sh',
    '# The simulated BMCs of this lab: oob power-status|power-on|power-off|power-cycle NODE',
    ...exports(),
    'unset SKEIN_BOOT_ID_FILE',
    `record=${shellWord(dir)}/$2/host.json`,
    '[ -f "$record" ] || { echo "there is no host $2" >&2; exit 1; }',
    'case $1 in',
    '  power-status)',
    `    if grep -q '"power":"off"' "$record" && grep -q '"keeper":null' "$record"`,
    `    then echo '{"powered": false}'; else echo '{"powered": true}'; fi ;;`,
    '  power-on|power-off|power-cycle)',
    `    ${start.join(' ')} "$2" "\${1#power-}" --dir ${shellWord(dir)} </dev/null >>${shellWord(dir)}/oob.log 2>&1 ;;`,
    '  *) echo "$1: expected power-status, power-on, power-off or power-cycle" >&2; exit 1 ;;',
    'esac',
  ];
  const path = oobProgram(dir);
  writeFileSync(path, `${lines.join('\n')}\n`);
  chmodSync(path, 0o700);
}

/** Overwrites the scripts. They also work in a lab without namespaces. */
export function writePowerPrograms(node: NodeLayout): void {
  writePowerProgram(node, rebootProgram(node), 'cycle');
  writePowerProgram(node, poweroffProgram(node), 'off');
}

function writePowerProgram(node: NodeLayout, path: string, action: 'cycle' | 'off'): void {
  const skein = labProgram('skein');
  const command = [skein, 'lab', 'power', node.name, action, '--dir', dirname(node.dir)];
  const argv = [...(node.namespace === null ? [] : outside()), 'setsid', '--fork', ...command];
  const lines = [
    '#!/bin/sh',
    `# ${action === 'off' ? 'Switches off' : 'Reboots'} host ${node.name} of the lab.`,
    ...exports(),
    'unset SKEIN_BOOT_ID_FILE',
    `exec ${argv.map(shellWord).join(' ')} </dev/null >>${shellWord(join(node.log_dir, 'reboot.log'))} 2>&1`,
  ];
  writeFileSync(path, `${lines.join('\n')}\n`);
  chmodSync(path, 0o700);
}

/** As an operator's would be: status 2 and a line that says why. */
export function writeHealthProgram(node: NodeLayout): void {
  const file = shellWord(join(node.dir, 'ailing'));
  const path = healthProgram(node);
  writeFileSync(path, `#!/bin/sh\n[ -f ${file} ] || exit 0\ncat ${file}\nexit 2\n`);
  chmodSync(path, 0o700);
}
