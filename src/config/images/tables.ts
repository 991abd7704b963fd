/** Declares the table of the replicated state that holds the catalog of images. */

import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './image-schemas.ts';

export const image_tables = {
  images: table<Image>({ level: 3, limit: 1_000, order: 18 }),
};

export interface Image extends Infer<typeof schemas.image> {
  readonly ctime: number;
}
