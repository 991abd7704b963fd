/**
 * The commands that change the catalog of images. The image files are on the nodes, and the replicated state
 * holds only their descriptions and checksums.
 */

import * as is from '../field-schemas.ts';
import { checkLevel, levelHas } from '../levels.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import * as schemas from './image-schemas.ts';

export function forgetAbove(draft: Draft, level: number): void {
  if (levelHas(level, 'the former UUIDs of an image')) return;
  for (const { former_uuids, ...image } of [...draft.values('images')])
    if (former_uuids) draft.put('images', image.name, image);
}

export const commands = {
  'image-add': command({
    level: 3,
    fields: { image: schemas.image },
    apply(draft, { image, time }): void {
      const { feature_level } = draft.cluster();
      if (image.former_uuids) checkLevel('the former UUIDs of an image', feature_level);
      if (draft.get('images', image.name) !== undefined)
        refuse('exists', `image ${image.name} already exists`);
      draft.checkLimit('images');
      draft.put('images', image.name, { ...image, ctime: time });
    },
  }),
  /**
   * Records that a node has got the image in place of one that leaves. It does nothing if the image is gone.
   */
  'image-handed-over': command({
    level: 7,
    fields: { name: is.name, uuid: is.id, from: is.id, to: is.id },
    apply(draft, { name, uuid, from, to }): void {
      const image = draft.get('images', name);
      if (image?.uuid !== uuid || image.nodes.includes(to)) return;
      const others = image.nodes.filter((node) => node !== from && draft.get('nodes', node) !== undefined);
      // The node that leaves stays listed, so that its removal still asks for a proof of the new copy.
      draft.put('images', name, { ...image, nodes: [from, draft.node(to).uuid, ...others].slice(0, 16) });
    },
  }),
  'image-remove': command({
    level: 3,
    fields: { name: is.name },
    apply(draft, { name }): void {
      if (draft.get('images', name) === undefined) refuse('not-found', `there is no image ${shown(name)}`);
      draft.delete('images', name);
    },
  }),
};
