/** Commands on the catalog of images. The files are on the nodes; the state holds what they must contain. */
import type { Command } from '../commands.ts';
import { limits } from '../limits.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Value: null. */
export function applyImageAdd(draft: Draft, { image, time }: Of<'image-add'>): null {
  draft.cluster();
  if (draft.get('images', image.name) !== undefined) refuse('exists', `image ${image.name} already exists`);
  if (draft.count('images') >= limits.images)
    refuse('full', `the limit of ${limits.images} images is reached; remove some first`);
  draft.put('images', image.name, { ...image, ctime: time });
  return null;
}

/** Value: null. */
export function applyImageRemove(draft: Draft, { name }: Of<'image-remove'>): null {
  if (draft.get('images', name) === undefined) refuse('not-found', `there is no image ${shown(name)}`);
  draft.delete('images', name);
  return null;
}
