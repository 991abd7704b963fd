/**
 * `skein instance console`: connects the terminal to a guest's serial console, on whichever node the guest
 * runs. Ctrl-], or `~.` at the start of a line, disconnects. The terminal's mode is restored however the
 * session ends.
 */

import { isIP } from 'node:net';
import { stripVTControlCharacters } from 'node:util';
import type { Command } from 'commander';
import type { ConsoleData } from '../../../src/node/services/api/api-types.ts';
import { shellWord } from '../../../src/text/escape.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import { localUserReason } from '../../runtime/local-user.ts';
import type { Wrap } from '../../runtime/register.ts';
import { Session } from '../../runtime/session.ts';

const attach_timeout_ms = 30_000;
const reconnect_pause_ms = 1_000;

interface ConsoleOptions {
  readonly showCmd?: boolean;
  readonly log?: boolean;
  readonly stdin: boolean;
  readonly follow?: boolean;
  readonly seconds?: string;
}

/**
 * Detects the disconnect sequence in typed bytes. It holds back a `~` at the start of a line until the next
 * byte shows whether it begins `~.`.
 */
export class EscapeFilter {
  private at_line_start = true;
  private tilde = false;

  /** Returns the bytes to forward to the guest, and whether the user typed the disconnect sequence. */
  push(bytes: Uint8Array): { readonly send: Uint8Array; readonly leave: boolean } {
    const send: number[] = [];
    for (const byte of bytes) {
      if (byte === 0x1d) return { send: Uint8Array.from(send), leave: true };
      if (this.tilde) {
        this.tilde = false;
        if (byte === 0x2e) return { send: Uint8Array.from(send), leave: true };
        send.push(0x7e);
        // ~~ at the start of a line sends one ~.
        if (byte === 0x7e) {
          this.at_line_start = false;
          continue;
        }
      }
      if (byte === 0x7e && this.at_line_start) {
        this.tilde = true;
        continue;
      }
      send.push(byte);
      this.at_line_start = byte === 0x0d || byte === 0x0a;
    }
    return { send: Uint8Array.from(send), leave: false };
  }
}

/**
 * Resumes a guest that was started with `--paused`, as Ganeti's console does. It submits a start job, so the
 * usual checks of a start apply.
 */
async function resumePaused({ terminal, globals }: Session, name: string): Promise<void> {
  // A second connection is needed, because the first one now carries the console stream.
  const session = new Session(terminal, globals);
  try {
    const ops = [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: name, no_remember: true }];
    const { jobs } = await session.callAgain('submit', {
      request_id: crypto.randomUUID(),
      jobs: [{ ops, reason: [localUserReason(session.terminal)] }],
    });
    terminal.err(`${name} was started paused; job ${jobs[0]} resumes it.\r\n`);
  } finally {
    await session.disconnect();
  }
}

/**
 * Removes escape sequences and control characters. A guest could use them to clear the screen, or to make the
 * terminal type an answer.
 */
export function plainText(output: string): string {
  return stripVTControlCharacters(output).replace(/[^\P{Cc}\n\t]/gu, '');
}

async function printLog(session: Session, name: string): Promise<ExitStatus> {
  const { node, base64 } = await session.call(
    'instance.console-log',
    { instance: name },
    { timeout_ms: 60_000 },
  );
  const text = plainText(Buffer.from(base64, 'base64').toString());
  if (session.globals.json) session.printJson({ node, text });
  else if (text === '')
    session.terminal.err(`${name} has written nothing to its serial console on ${node}.\n`);
  else session.print(text.trimEnd());
  return exit_status.ok;
}

/** Prints a command for each console that the instance has. */
async function printCommands(session: Session, name: string): Promise<ExitStatus> {
  const where = await session.call('instance.console', { instance: name, attach: false });
  const [row] = await session.query('instance', [name], false, ['name', 'hvparams', 'network_port']);
  const { serial_console, spice_bind, spice_use_tls, vnc_bind_address } = (row?.hvparams ?? {}) as Record<
    string,
    unknown
  >;
  const commands =
    serial_console === false ? [] : [`skein instance console ${shellWord(String(row?.name ?? name))}`];
  const bind = String(spice_bind || vnc_bind_address || '');
  if (bind !== '' && typeof row?.network_port === 'number') {
    const port = row.network_port;
    // A client cannot connect to a wildcard address or an interface name, so use the node's name in those
    // cases.
    const address = isIP(bind) !== 0 && !['0.0.0.0', '::'].includes(bind) ? bind : where.node;
    const host = address.includes(':') ? `[${address}]` : address;
    const has_tls = Boolean(spice_bind) && spice_use_tls === true;
    const url = `${spice_bind ? 'spice' : 'vnc'}://${host}${has_tls ? '?tls-port=' : ':'}${port}`;
    const notes = [
      ...(/^(127\.|::1$|lo$)/.test(bind) ? [`on ${where.node} only`] : []),
      ...(has_tls
        ? [`copy spice-ca.pem from the data directory of ${where.node} (/var/lib/skein by default)`]
        : []),
    ];
    const comment = notes.length === 0 ? '' : `   # ${notes.join('; ')}`;
    commands.push(
      `remote-viewer ${has_tls ? '--spice-ca-file=spice-ca.pem ' : ''}${shellWord(url)}${comment}`,
    );
  }
  if (session.globals.json) session.printJson({ ...where, commands });
  else if (commands.length > 0) session.printLines(commands);
  else
    throw new CliError(
      `instance ${name} has no serial console, and no graphical console on a port`,
      `skein instance modify -H serial_console=true ${shellWord(name)}`,
    );
  return exit_status.ok;
}

async function attach(session: Session, name: string, options: ConsoleOptions): Promise<ExitStatus> {
  const seconds = options.seconds === undefined ? null : Number(options.seconds);
  if (seconds !== null && !(seconds > 0))
    throw usageError(
      `--seconds: invalid value "${options.seconds}": expected a number above 0`,
      '--seconds 5',
    );
  const { terminal } = session;
  const client = await session.connect();
  let { result, stream } = await client.attachConsole(name, attach_timeout_ms);
  const typing = options.stdin && !options.follow;
  if (typing && terminal.stdin_is_tty)
    terminal.err(`Connected to ${name} on ${result.node}. Press Ctrl-] to exit.\r\n`);

  const done = Promise.withResolvers<'user'>();
  const typed = new EscapeFilter();
  const onTyped = (bytes: Uint8Array): void => {
    const { send, leave } = typed.push(bytes);
    if (send.length > 0) stream.write(send);
    if (leave) done.resolve('user');
  };
  const undo = terminal.onInterrupt(() => done.resolve('user'));
  const timer = seconds === null ? null : setTimeout(() => done.resolve('user'), seconds * 1000);
  let has_left = false;
  async function relay(): Promise<'guest'> {
    while (!has_left) {
      stream.onData((bytes) => terminal.out(bytes));
      await new Promise<void>((resolve) => stream.onClose(resolve));
      const failure = has_left ? null : stream.failure?.();
      if (!failure) break;
      if (failure.code !== 'unavailable') throw failure;
      terminal.err(`\r\nskein: ${failure.message}; reconnecting\r\n`);
      await new Promise((resolve) => setTimeout(resolve, reconnect_pause_ms));
      ({ stream } = await client.attachConsole(name, attach_timeout_ms));
    }
    stream.close();
    return 'guest';
  }
  if (typing) {
    if (terminal.stdin_is_tty) terminal.stdin.setRawMode?.(true);
    terminal.stdin.on('data', onTyped);
    terminal.stdin.resume();
  }
  try {
    // `endWithOutput` makes the process exit when standard output is closed. Call it only after the resume,
    // because a guest that was started paused must be resumed even if nobody reads its console.
    const woken = Promise.resolve(result.started_paused && resumePaused(session, name));
    const [who] = await Promise.all([
      Promise.race([done.promise, relay()]),
      woken.then(() => terminal.endWithOutput?.()),
    ]);
    if (typing && terminal.stdin_is_tty)
      terminal.err(`\r\n${who === 'guest' ? 'The guest closed the console' : 'Disconnected'}.\r\n`);
    return exit_status.ok;
  } finally {
    has_left = true;
    undo();
    if (timer) clearTimeout(timer);
    if (typing) {
      terminal.stdin.removeListener('data', onTyped);
      terminal.stdin.pause();
      if (terminal.stdin_is_tty) terminal.stdin.setRawMode?.(false);
    }
    stream.close();
  }
}

/**
 * Returns the line that `gnt-instance console` prints instead of connecting, or null if it should connect to
 * the serial console.
 */
async function lineOfGaneti(
  session: Session,
  name: string,
  { showCmd }: ConsoleOptions,
): Promise<string | null> {
  const [row] = await session.query('instance', [name], false, ['console']);
  const found = (row?.console ?? null) as ConsoleData | null;
  if (found === null) {
    // A guest that is just starting is not yet reported as running. Try to connect anyway, because its node
    // knows the real state.
    if (!showCmd) return null;
    throw new CliError(`instance ${name} is not reported as running`, `skein instance why ${name}`);
  }
  if (found.kind === 'msg') return found.message;
  if (found.kind === 'ssh')
    return showCmd ? `ssh -t ${found.user}@${found.host} ${found.command.join(' ')}` : null;
  const where = `${found.host}:${found.port}`;
  const more = found.kind === 'vnc' ? ` (display ${found.display}), URL <vnc://${where}/>` : '';
  return `Instance ${found.instance} has ${found.kind.toUpperCase()} listening on ${where}${more}`;
}

export function registerConsole(parent: Command, wrap: Wrap): void {
  addExamples(parent.command('console'), 'skein instance console web1', {
    note: 'Print the boot messages',
    line: 'skein instance console --log web1',
  })
    .description('connect to the serial console of a running instance; press Ctrl-] to exit')
    .argument('<instance>')
    .option('--show-cmd', 'print the commands that open its serial and graphical consoles')
    .option('--log', 'print the recent output, such as the boot messages, and exit')
    .option('--no-stdin', 'only show the output, and send no input')
    .option('--follow', 'same as --no-stdin')
    .option('--seconds <n>', 'disconnect after this many seconds')
    .action(
      wrap(async (session, name: string, options: ConsoleOptions) => {
        if (options.log) return printLog(session, name);
        const line = session.globals.ganeti ? await lineOfGaneti(session, name, options) : null;
        if (line !== null) {
          session.print(line);
          return exit_status.ok;
        }
        return options.showCmd ? printCommands(session, name) : attach(session, name, options);
      }),
    );
}
