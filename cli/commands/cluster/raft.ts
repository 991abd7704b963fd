/** `skein raft`: shows which members of the Raft group vote and why, and transfers leadership. */

import type { RaftStatus } from '../../../src/node/base/api/api-data.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';

const columns = [
  { title: 'Member', align: 'right' },
  { title: 'Node', align: 'left' },
  { title: 'Role', align: 'left' },
  { title: 'Lag', align: 'right' },
  { title: 'Unreachable', align: 'right' },
  { title: 'Status', align: 'left' },
] as const;

/** Formats the Raft status as human-readable lines. */
export function raftLines({ leader, term, waits_for, members }: RaftStatus): readonly string[] {
  const rows = members.map((of) => [
    String(of.member),
    of.name === '' ? '-' : of.name,
    of.role,
    of.lag === null ? '-' : String(of.lag),
    of.silent_for_ms === 0 ? '-' : `${Math.round(of.silent_for_ms / 1000)} s`,
    of.fault === '' ? of.why : `FAULTY (${of.fault}): ${of.why}`,
  ]);
  return [
    `Leader: ${leader}, term ${term}`,
    ...formatTable(columns, rows, { headers: true, separator: null }),
    ...(waits_for === '' ? [] : [`Voters: ${waits_for}`]),
  ];
}

export const register: Register = (program, wrap) => {
  const raft = program.command('raft').description('show the Raft state and transfer leadership');
  addExamples(raft.command('status'), 'skein raft status')
    .description('show the role and replication lag of each member, as the leader sees them')
    .action(
      wrap(async (session) => {
        const status = await session.call('raft.status', {});
        if (session.globals.json) session.printJson(status);
        else session.printLines(raftLines(status));
      }),
    );
  addExamples(raft.command('transfer'), 'skein raft transfer n2')
    .description('transfer leadership to another node')
    .argument('[node]', 'the new leader (default: the most up-to-date voter)')
    .action(
      wrap(async (session, to: string | undefined) => {
        await session.call('raft.transfer', to === undefined ? {} : { to });
        const { leader, term } = await session.call('status', {});
        if (session.globals.json) session.printJson({ leader, term });
        else
          session.print(
            leader === ''
              ? 'Leadership transferred; the new leader is not known yet.'
              : `Leader: ${leader}, term ${term}`,
          );
      }),
    );
};
