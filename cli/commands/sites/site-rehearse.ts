/**
 * `skein site rehearse`: tests the standbys, which are the stopped replicas of another cluster's instances,
 * by booting copies of them on isolated networks.
 */

import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import { submitJobs } from '../../runtime/submit.ts';
import { addChoice, type ChoiceOptions, choiceOf, parseBefore } from './site-roles.ts';

interface Options extends ChoiceOptions {
  readonly point?: string;
  readonly before?: string;
  readonly bootTimeout?: string;
  readonly keep?: true;
  readonly cleanUp?: true;
}

export function addRehearseCommand(site: Command, wrap: Wrap): void {
  const command = addExamples(
    site.command('rehearse'),
    'skein site rehearse prod',
    'skein site rehearse prod db1 --before 2h --keep',
  );
  addChoice(command.argument('<site>', 'the other site'))
    .description('boot copies of the standby instances on isolated networks, report, and remove them')
    .option('--point <id>', 'the recovery point of one instance (default: the newest)')
    .option(
      '--before <time>',
      'use the newest points before a time ("2026-03-01 14:30") or of at least an age (2h)',
    )
    .option('--boot-timeout <duration>', 'how long the guests may take to boot (default: 3m)')
    .option('--keep', 'leave the copies running, named rehearsal.NAME')
    .option('--clean-up', 'only remove the copies that were kept')
    .action(
      wrap((session, site_name: string, instances: string[], options: Options) => {
        const { point, before, bootTimeout, keep, cleanUp } = options;
        const op: OpInput = {
          OP_ID: 'OP_SITE_REHEARSE',
          site_name,
          ...choiceOf(instances, options),
          ...(point !== undefined && { point }),
          ...(before !== undefined && { before: parseBefore(before, session.terminal.now_ms()) }),
          ...(bootTimeout !== undefined && { boot_timeout: parseDuration(bootTimeout, '--boot-timeout') }),
          ...(keep && { keep }),
          ...(cleanUp && { clean_up: true }),
        };
        return submitJobs(session, [[op]], options);
      }),
    );
}
