/** Builds the actions that rename, describe and reinstall an instance. */
import { os_image_param } from '../../../src/config/instances/os-parameters.ts';
import { type Action, keyValues, positional } from '../../actions/action.ts';
import { powerAction } from '../actions.ts';
import { modify } from '../hardware-actions.ts';

export const renameAction = (instance_name: string, new_name: string): Action => ({
  title: `Rename ${instance_name}`,
  verb: 'Rename',
  text: 'Rights and backup schedules that select instances by name may no longer apply to it.',
  commands: [['instance', 'rename', ...positional(instance_name, new_name)]],
  jobs: [[{ OP_ID: 'OP_INSTANCE_RENAME', instance_name, new_name }]],
});

export const describeAction = (name: string, skein_description: string): Action => ({
  title: `Edit the description of ${name}`,
  verb: 'Save',
  ...modify(name, ['--description', skein_description], { skein_description }),
});

export interface Reinstallation {
  /** Without an image or an OS definition, the instance is installed from what it had before. */
  readonly image?: string;
  readonly os?: string;
  readonly stop: boolean;
  readonly start: boolean;
}

export function reinstallAction(instance_name: string, { image, os, stop, start }: Reinstallation): Action {
  const osparams = image ? { [os_image_param]: image } : null;
  const install = {
    commands: [
      [
        'instance',
        'reinstall',
        ...(image ? ['--image', image] : []),
        ...(os ? ['-o', os] : []),
        instance_name,
      ],
    ],
    jobs: [
      [
        {
          OP_ID: 'OP_INSTANCE_REINSTALL',
          instance_name,
          ...(osparams && { osparams }),
          ...(os && { os_type: os }),
        },
      ],
    ],
  };
  const steps: readonly Pick<Action, 'commands' | 'jobs'>[] = [
    ...(stop ? [powerAction('shutdown', [instance_name])] : []),
    install,
    // Store the image in the instance's parameters, because a reinstallation does not do that itself.
    ...(osparams ? [modify(instance_name, ['-O', keyValues(osparams)], { osparams })] : []),
    ...(start ? [powerAction('start', [instance_name])] : []),
  ];
  return {
    title: `Reinstall ${instance_name}`,
    verb: 'Reinstall',
    text: `${stop ? 'The guest is shut down first. ' : ''}The instance keeps its hardware, addresses and cloud-init settings.`,
    loses: [
      `All data on the first disk of ${instance_name}, and on any other disk that the installation uses`,
    ],
    confirm: instance_name,
    commands: steps.flatMap(({ commands }) => commands),
    jobs: [steps.flatMap(({ jobs }) => jobs.flat())],
    checks: install.jobs,
    stops_guest: stop,
  };
}
