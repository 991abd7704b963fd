/** Reads the catalog of images, and recognizes an image after a newer build has given it another UUID. */

import { queryRows, unlessForbidden } from '../cluster/query.ts';
import type { Session } from '../cluster/session.ts';

export interface Content {
  readonly sha256: string;
  /** Null for a project's token, which may not read it. */
  readonly source: string | null;
}

export interface CatalogImage extends Content {
  readonly uuid: string;
  readonly name: string;
  readonly project: string | null;
  /** Null if the node runs release 0.3.0 or an earlier one. */
  readonly former_uuids: readonly string[] | null;
}

/** Lists the images. The list is empty if the token may not read them. */
export const readCatalog = (session: Session): Promise<readonly CatalogImage[]> =>
  unlessForbidden(
    queryRows<CatalogImage>(session, 'image', [
      'uuid',
      'name',
      'project',
      'sha256',
      'source',
      'former_uuids',
    ]),
  );

/** The UUIDs of the present build, and of the earlier ones that the cluster remembers. */
export const uuidsOf = ({ uuid, former_uuids }: CatalogImage): readonly string[] => [
  uuid,
  ...(former_uuids ?? []),
];

export const isDownload = ({ source }: Content): boolean => /^https?:/.test(source ?? '');

/**
 * Whether two images are the same file, or downloads of the same URL. An equal path proves nothing, because
 * any file may have been put there.
 */
export const areBuildsOfOneImage = (one: Content, other: Content): boolean =>
  one.sha256 === other.sha256 || (one.source === other.source && isDownload(one));
