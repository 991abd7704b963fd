/** Builds the actions for images. */
import { checksumFor } from '../../src/text/checksum.ts';
import type { Action } from '../actions/action.ts';

function withAlgorithm(checksum: string, url: string): string {
  try {
    return checksumFor(checksum, url);
  } catch {
    // Pass an invalid checksum on unchanged, so that the cluster refuses it and says why.
    return checksum;
  }
}

export function addImage(name: string, url: string, given_checksum: string, project = ''): Action {
  const checksum = withAlgorithm(given_checksum, url);
  return {
    title: 'Add an image',
    verb: 'Download',
    text: 'A node downloads the disk image or ISO file, and copies it to a second node.',
    commands: [
      [
        'image',
        'add',
        ...(checksum ? ['--checksum', checksum] : []),
        ...(project ? ['--project', project] : []),
        name,
        url,
      ],
    ],
    jobs: [
      [
        {
          OP_ID: 'OP_IMAGE_ADD',
          image_name: name,
          source: url,
          ...(checksum && { checksum }),
          ...(project && { project }),
        },
      ],
    ],
  };
}

export function removeImage(name: string): Action {
  return {
    title: `Remove ${name}`,
    verb: 'Remove',
    text: 'Instances that were created from the image keep their disks.',
    loses: [`The image ${name}, on all nodes`, 'The option to reinstall instances from it'],
    commands: [['image', 'remove', name]],
    jobs: [[{ OP_ID: 'OP_IMAGE_REMOVE', image_name: name }]],
  };
}
