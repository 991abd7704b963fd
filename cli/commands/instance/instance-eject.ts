/** `skein instance eject`: removes the ISOs from an instance's CD-ROM drives. */
import type { Command } from 'commander';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

export function registerEject(parent: Command, wrap: Wrap): void {
  addSubmitOptions(addExamples(parent.command('eject'), 'skein instance eject app2'))
    .description('remove the ISOs from the CD-ROM drives, even while the instance runs')
    .argument('<instance>')
    .action(
      wrap((session, instance_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_INSTANCE_EJECT', instance_name }]], options),
      ),
    );
}
