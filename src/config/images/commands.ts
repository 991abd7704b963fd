/**
 * The commands that change the catalog of images. The image files are on the nodes, and the replicated state
 * holds only their descriptions and checksums.
 */

import * as is from '../field-schemas.ts';
import { command } from '../store/declare-command.ts';
import { refuse, shown } from '../store/refused.ts';
import * as schemas from './image-schemas.ts';

export const commands = {
  'image-add': command({
    level: 3,
    fields: { image: schemas.image },
    apply(draft, { image, time }): void {
      draft.cluster();
      if (draft.get('images', image.name) !== undefined)
        refuse('exists', `image ${image.name} already exists`);
      draft.checkLimit('images');
      draft.put('images', image.name, { ...image, ctime: time });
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
