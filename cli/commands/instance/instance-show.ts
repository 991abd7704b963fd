/** `skein instance info|why|list-fields`. */

import type { Command } from 'commander';
import { releasedReasons, withEvidenceTerm } from '../../../src/errors/released-messages.ts';
import { printable } from '../../../src/text/escape.ts';
import { evidenceTerm, evidenceText } from '../../../src/text/terms.ts';
import { dumpLines } from '../../output/dump.ts';
import { formatTime } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields } from '../../output/list.ts';
import { briefProblemLines } from '../../output/problem-lines.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { plainText } from './console.ts';
import { withCertificates } from './instance-certificates.ts';
import { instanceInfoLines } from './instance-info.ts';

/**
 * How many console lines are shown. This is enough for the message of a Linux panic and the stack trace that
 * follows it.
 */
const console_lines = 60;
const console_line_chars = 200;
const console_timeout_ms = 5_000;

/**
 * Returns the last lines that the guest wrote to its serial console before it stopped, made safe to print.
 * Errors are ignored, because `skein instance why` is also useful without these lines.
 */
async function lastConsoleLines(session: Session, instance: string): Promise<readonly string[]> {
  const { base64 } = await session
    .call('instance.console-log', { instance, ended: true }, { timeout_ms: console_timeout_ms })
    .catch(() => ({ base64: '' }));
  return plainText(Buffer.from(base64, 'base64').toString())
    .split('\n')
    .filter((line) => line.trim() !== '')
    .slice(-console_lines)
    .map((line) => printable(line.slice(0, console_line_chars).trimEnd()));
}

export function registerInstanceShow(parent: Command, wrap: Wrap): void {
  addExamples(parent.command('info'), 'skein instance info web1')
    .alias('show')
    .description('show the details of instances')
    .argument('[instances...]')
    .option('--all', 'show all instances')
    .option('-s, --static', 'accepted for compatibility with Ganeti; has no effect')
    .option('--stale', 'use this node’s local data, which may be out of date')
    .action(
      wrap((session, names: string[], options: { readonly all?: boolean; readonly stale?: boolean }) =>
        printInfo(
          session,
          'instance',
          names,
          options.all === true,
          options.stale === true,
          instanceInfoLines,
          [''],
          async (row) => (options.stale ? row : withCertificates(session, row)),
        ),
      ),
    );
  addListFields(parent, wrap, 'instance');
  addExamples(parent.command('why'), 'skein instance why web1')
    .description('explain why an instance runs on its node or is not running, and list its past moves')
    .argument('<instance>')
    .action(
      wrap(async (session, name: string) => {
        const answer = await session.call('instance.why', { instance: name });
        const words = 'has_last_words' in answer ? await lastConsoleLines(session, name) : [];
        if (session.globals.json) {
          session.printJson({ ...answer, ...(words.length > 0 && { console: words }) });
          return;
        }
        session.printLines(answer.lines.map((line) => withEvidenceTerm(line, evidenceTerm)));
        // Releases up to 0.3.0 send no problems.
        const { problems = [] } = answer;
        session.printLines(briefProblemLines(problems, `skein instance why ${problems[0]?.subject.name}`));
        session.troubles.push(
          ...(answer.reasons ?? releasedReasons(answer.lines)).map((reason) => ({ reason })),
        );
        for (const change of answer.log) {
          const where = change.from === '' ? change.to : `${change.from} -> ${change.to}`;
          session.print(`${formatTime(change.time)} epoch ${change.epoch} ${where}`);
          const { kind, text } = change.evidence;
          session.printLines(dumpLines(`${evidenceTerm(kind)}${text && `: ${evidenceText(text)}`}`, 2));
        }
        if (words.length > 0)
          session.printLines([
            'last console lines before the guest ended:',
            ...words.map((line) => `  | ${line}`),
          ]);
      }),
    );
}
