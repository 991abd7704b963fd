/**
 * `skein token`: manages the access tokens of the remote API and their rights (docs/reference/remote-api.md).
 */

import { Option } from 'commander';
import type { ApiToken } from '../../../src/config/model.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addInfo } from '../../output/info-command.ts';
import { tellRemoval } from '../../output/removal.ts';
import { formatTable } from '../../output/table.ts';
import { noteAnonymousReading } from '../../runtime/anonymous-notice.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

async function add(
  session: Session,
  name: string,
  rights: string[],
  { expires, project, role }: { expires: string } & Pick<ApiToken, 'project' | 'role'>,
): Promise<void> {
  const expires_s = expires === 'never' ? null : parseDuration(expires, '--expires');
  const answer = await session.call('api-token.add', {
    name,
    rights,
    expires_s,
    ...(project !== undefined && { project }),
    ...(role && { role }),
  });
  if (session.globals.json) session.printJson(answer);
  else session.print(answer.token);
  await noteAnonymousReading(session);
}

async function list(session: Session): Promise<void> {
  const { tokens } = await session.call('api-token.list', {});
  if (session.globals.json) return session.printJson(tokens);
  const columns = ['Token', 'Expires', 'Rights'].map((title) => ({ title, align: 'left' as const }));
  const rows = tokens.map(({ name, expires, rights, project, role }) => [
    name,
    expires === null ? 'never' : `${new Date(expires * 1000).toISOString().slice(0, 19)}Z`,
    project ? `${role} in project ${project}` : rights.join(' '),
  ]);
  for (const line of formatTable(columns, rows, { headers: true, separator: null })) session.print(line);
}

export const register: Register = (program, wrap) => {
  const token = program.command('token').description('manage access tokens for the remote API');
  addExamples(
    token.command('add').alias('create'),
    { note: 'Allow reading everything', line: "skein token add monitoring '*:read'" },
    {
      note: 'Allow starting and stopping some instances',
      line: "skein token add --expires 30d shop 'instance:read,power:*.shop.example.com'",
    },
    {
      note: 'Allow managing the instances of a project',
      line: 'skein token add ci --project shop --role operator',
    },
  )
    .description('create a token and print it; it cannot be shown again')
    .argument('<name>')
    .argument(
      '[rights...]',
      "admin, operator, read-only, or permissions of the form KIND:VERB,…[:NAME], such as '*:read' or 'instance:read,power:*.example.com'",
    )
    .option('--project <name>', 'give the token a role in this project, in place of rights')
    .addOption(
      new Option('--role <role>', 'its role in the project').choices(['viewer', 'operator', 'admin']),
    )
    .option('--expires <time>', 'lifetime of the token, such as 12h, or `never`', '90d')
    .action(wrap(add));
  addExamples(token.command('list'), 'skein token list')
    .description('list tokens, including expired ones')
    .action(wrap(list));
  addInfo(token, wrap, {
    noun: 'token',
    example: 'monitoring',
    from: async (session) => (await session.call('api-token.list', {})).tokens,
  });
  addExamples(token.command('remove').alias('delete'), 'skein token remove monitoring')
    .description('revoke a token on all nodes')
    .argument('<name>')
    .action(
      wrap(async (session, name: string) => {
        await session.call('api-token.remove', { name });
        tellRemoval(session, `Removed token ${name}`);
      }),
    );
};
