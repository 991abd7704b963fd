/** The Terraform resource `skein_image`. */

import { isReleaseName } from '../../src/config/images/named-images.ts';
import { type Key, queryRow } from '../cluster/query.ts';
import type { Session } from '../cluster/session.ts';
import { integer, text } from '../model/attributes.ts';
import { areBuildsOfOneImage, type CatalogImage, isDownload, readCatalog, uuidsOf } from './image-catalog.ts';
import { owner, projectParam } from './ownership.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

const fields = ['uuid', 'name', 'source', 'format', 'sha256', 'disk_size', 'project'];

/**
 * Whether the entry is a later build of the image in the state. Below feature level 7, the cluster does not
 * record that. Another image that merely has the name is not taken over, because a destroy would delete it.
 */
function succeeds(entry: CatalogImage, state: Named): boolean {
  if (entry.name !== state.name || (entry.project ?? '') !== (state['project'] ?? '')) return false;
  const [source, sha256] = [String(state['source']), String(state['sha256'])];
  return areBuildsOfOneImage(entry, { source, sha256 }) || (isReleaseName(source) && isDownload(entry));
}

/** Finds the image that has taken the place of the build with this UUID. */
async function laterBuild(session: Session, { field, value }: Key, state?: Named): Promise<Named | null> {
  if (field !== 'uuid') return null;
  const catalog = await readCatalog(session);
  const found = catalog.find((entry) => uuidsOf(entry).includes(value) || (state && succeeds(entry, state)));
  return found ? queryRow<Named>(session, 'image', fields, { field: 'name', value: found.name }) : null;
}

export const image: Resource = {
  type: 'skein_image',
  about: 'A disk image or an ISO in the catalog.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID, which changes with each new build.', { output: true }),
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
  async read(session, key, _with_status, state) {
    const row =
      (await queryRow<Named>(session, 'image', fields, key)) ?? (await laterBuild(session, key, state));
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
