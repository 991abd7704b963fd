/** The Terraform resource `skein_image`. */

import { queryRow } from '../cluster/query.ts';
import { integer, text } from '../model/attributes.ts';
import { owner, projectParam } from './ownership.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

export const image: Resource = {
  type: 'skein_image',
  about: 'A disk image or an ISO in the catalog.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name in the catalog.', { required: true, replaces: true }),
    project: owner,
    source: text('A URL, or an absolute path on `node`.', { required: true, origin: true, replaces: true }),
    checksum: text('The checksum of the source, such as `sha256:HEX`.', {
      unreadable: true,
      origin: true,
      replaces: true,
    }),
    node: text('The node that reads the source.', { unreadable: true, origin: true }),
    copies: integer('How many nodes store it from the start.', {
      default: 2,
      unreadable: true,
      origin: true,
    }),
    format: text('The file format.', { output: true }),
    sha256: text('The checksum of the unpacked file.', { output: true }),
    disk_size_mib: integer('The smallest disk that it fits on.', { output: true }),
  },
  async read(session, key) {
    const fields = ['uuid', 'name', 'source', 'format', 'sha256', 'disk_size', 'project'];
    const row = await queryRow<Named>(session, 'image', fields, key);
    return (
      row && {
        ...row,
        project: row['project'] ?? '',
        id: String(row['uuid']),
        disk_size_mib: row['disk_size'],
      }
    );
  },
  ...byJobs<Named>({
    create: ({ name, source, checksum, node, copies, project }) => [
      {
        OP_ID: 'OP_IMAGE_ADD',
        image_name: name,
        source,
        checksum,
        node_name: node,
        copies,
        ...projectParam({ project }),
      },
    ],
    update: () => [],
    remove: ({ name }) => [{ OP_ID: 'OP_IMAGE_REMOVE', image_name: name }],
  }),
};
