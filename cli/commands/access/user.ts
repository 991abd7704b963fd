/** `skein user`: manages the users who may log in to the web interface (docs/guide/users.md). */

import { addInfo } from '../../output/info-command.ts';
import { formatTable } from '../../output/table.ts';
import { noteAnonymousReading } from '../../runtime/anonymous-notice.ts';
import { askCode, askNewPassword } from '../../runtime/ask-secret.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

const rights_help =
  'a preset (admin, operator or read-only), or rights of the form KIND:VERB,…[:NAME] as for `skein token add`';
const quiet_zone = 2;

function done(session: Session, text: string): void {
  if (!session.globals.json) session.print(text);
}

async function add(session: Session, name: string, rights: string[]): Promise<void> {
  await session.call('user.add', { name, rights, password: await askNewPassword(session.terminal) });
  done(session, `Added user ${name}`);
  await noteAnonymousReading(session);
}

async function list(session: Session): Promise<void> {
  const { users } = await session.call('user.list', {});
  if (session.globals.json) return session.printJson(users);
  const columns = ['User', 'TOTP', 'Sessions', 'Rights'].map((title) => ({ title, align: 'left' as const }));
  const rows = users.map(({ name, totp, sessions, rights }) => [
    name,
    totp ? 'yes' : 'no',
    String(sessions),
    rights.join(' '),
  ]);
  session.printLines(formatTable(columns, rows, { headers: true, separator: null }));
}

async function modify(session: Session, name: string, rights: string[]): Promise<void> {
  await session.call('user.set', { name, rights: rights.join() === 'none' ? [] : rights });
  done(session, `Changed the rights of ${name}`);
}

async function passwd(session: Session, name: string): Promise<void> {
  await session.call('user.set', { name, password: await askNewPassword(session.terminal) });
  done(session, `Changed the password of ${name} and ended their sessions`);
}

async function remove(session: Session, name: string): Promise<void> {
  await session.call('user.remove', { name });
  done(session, `Removed user ${name}`);
}

/**
 * Draws a QR code with two rows of squares in each line of text. It is black on white, regardless of the
 * terminal's colours.
 */
function drawQrCode(qr: readonly (readonly boolean[])[]): Uint8Array {
  const size = qr.length + 2 * quiet_zone;
  const dark = (x: number, y: number) => Number(qr[y - quiet_zone]?.[x - quiet_zone] ?? false);
  const lines = Array.from({ length: Math.ceil(size / 2) }, (_, line) => {
    const cells = Array.from(
      { length: size },
      (_, x) => ' ▀▄█'[dark(x, 2 * line) + 2 * dark(x, 2 * line + 1)],
    );
    return `\x1b[30;107m${cells.join('')}\x1b[0m\n`;
  });
  return Buffer.from(lines.join(''));
}

async function totp(session: Session, name: string, { disable }: { disable?: boolean }): Promise<void> {
  if (disable) {
    await session.call('user.set', { name, totp: null });
    return done(session, `Disabled TOTP for ${name}`);
  }
  const { terminal } = session;
  const { secret, uri, qr } = await session.call('user.totp-offer', { name });
  if (terminal.err_is_tty) terminal.err(drawQrCode(qr));
  terminal.err(`Add this account to an authenticator app.\nSecret: ${secret}\nURI: ${uri}\n`);
  const code = await askCode(terminal);
  await session.call('user.set', { name, totp: { secret, code } });
  done(session, `Enabled TOTP for ${name}`);
}

export const register: Register = (program, wrap) => {
  const user = program.command('user').description('manage the users of the web interface');
  addExamples(
    user.command('add').alias('create'),
    { note: 'Add an administrator', line: 'skein user add alice admin' },
    { note: 'Add a user who will only have roles in projects', line: 'skein user add carol' },
    {
      note: 'Allow reading everything, and using the consoles of some instances',
      line: "skein user add bob read-only 'instance:power,console:*.shop.example.com'",
    },
  )
    .description('add a user; the password is read from the terminal or from standard input')
    .argument('<name>')
    .argument('[rights...]', rights_help)
    .action(wrap(add));
  addExamples(user.command('list'), 'skein user list')
    .description('list users with their rights')
    .action(wrap(list));
  addInfo(user, wrap, {
    noun: 'user',
    example: 'alice',
    from: async (session) => (await session.call('user.list', {})).users,
  });
  addExamples(user.command('modify'), 'skein user modify bob operator')
    .description('replace the rights of a user')
    .argument('<name>')
    .argument('<rights...>', `${rights_help}; the word none removes all rights`)
    .action(wrap(modify));
  addExamples(user.command('passwd'), 'skein user passwd alice')
    .description('set the password of a user and end their sessions')
    .argument('<name>')
    .action(wrap(passwd));
  addExamples(user.command('totp'), 'skein user totp alice', {
    note: 'Let a user who has lost their phone log in with the password alone',
    line: 'skein user totp --disable alice',
  })
    .description('set up one-time codes (TOTP) as a second factor for a user')
    .argument('<name>')
    .option('--disable', 'remove the second factor')
    .action(wrap(totp));
  addExamples(user.command('remove').alias('delete'), 'skein user remove bob')
    .description('remove a user and end their sessions')
    .argument('<name>')
    .action(wrap(remove));
};
