/**
 * Writes the scripts that reboot and power off the hosts of a lab (a test cluster on one machine), in place
 * of those that an administrator would provide. A host's own reboot script is run on that host by
 * `skein maintenance run`. Ganeti's out-of-band script is run on another host. Both start `skein lab power`
 * outside the hosts, because it kills every process inside the target host.
 */

import { chmodSync, readlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { shellWord } from '../../src/text/escape.ts';
import { labProgram } from './host.ts';
import { healthProgram, type NodeLayout, oobProgram, poweroffProgram, rebootProgram } from './layout.ts';

/**
 * Returns the command prefix that leaves a host's network namespace for that of PID 1, in which the lab was
 * created. It is empty if the lab was created in another namespace.
 */
function outside(): readonly string[] {
  const namespace = '/proc/1/ns/net';
  try {
    const same = readlinkSync(namespace) === readlinkSync('/proc/self/ns/net');
    return same ? ['nsenter', `--net=${namespace}`, '--'] : [];
  } catch {
    // A user who may not read PID 1's namespace cannot have created a lab with namespaces, so no prefix is
    // needed.
    return [];
  }
}

/**
 * Returns `export` lines for the SKEIN_ variables. The host's next boot needs them, and the agent does not
 * pass them to the scripts that it runs.
 */
function exports(): readonly string[] {
  return Object.entries(process.env)
    .filter(
      ([name]) => /^SKEIN_[A-Z_]+$/.test(name) && name !== 'SKEIN_SOCKET' && name !== 'SKEIN_BOOT_ID_FILE',
    )
    .map(([name, value]) => `export ${name}=${shellWord(value ?? '')}`);
}

/**
 * Writes the out-of-band script `oob power-status|power-on|power-off|power-cycle NODE`. It reports a host as
 * off only when all of its processes have ended, which the host's record shows as `"keeper":null` (no
 * supervisor process). `"power":"off"` alone means only that the power-off has begun.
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

/**
 * Writes the host's reboot and power-off scripts, and overwrites existing ones. They also work in a lab
 * without namespaces.
 */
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

/**
 * Writes the host's health check script. Like an administrator's script, it reports a fault with the exit
 * status 2 and a line with the reason.
 */
export function writeHealthProgram(node: NodeLayout): void {
  const file = shellWord(join(node.dir, 'ailing'));
  const path = healthProgram(node);
  writeFileSync(path, `#!/bin/sh\n[ -f ${file} ] || exit 0\ncat ${file}\nexit 2\n`);
  chmodSync(path, 0o700);
}
