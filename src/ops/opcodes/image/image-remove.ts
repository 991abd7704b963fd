/**
 * Removes an image from the catalog, and its files from every reachable node. Disks that were created from
 * the image are independent copies, and are not affected.
 */

import { os_image_param, os_iso_params } from '../../../config/instances/os-parameters.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';
import { needImage } from './image-use.ts';

const parse = parser({ image_name: name });

export const imageRemove: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_IMAGE_REMOVE',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ image_name }) => summary('OP_IMAGE_REMOVE', image_name),
  locks: ({ image_name }) => [cluster_shared, { name: `image/${image_name}`, exclusive: true }],
  async run(ctx: RunContext, { image_name }) {
    const { uuid, nodes, made } = await ctx.learn('image', () => {
      const { uuid } = needImage(ctx.state, image_name);
      const using = (param: string): readonly string[] =>
        ctx.state
          .list('instances')
          .flatMap((each) => (each.osparams[param] === image_name ? [each.name] : []));
      const [inserted] = os_iso_params.flatMap(using);
      if (inserted !== undefined)
        throw new OpError(
          'OpPrereqError',
          `image ${image_name} is in the CD-ROM drive of ${inserted}; eject it first: skein instance eject ${inserted}`,
          'wrong_state',
        );
      const online = ctx.state.list('nodes').filter(({ offline }) => !offline);
      return { uuid, nodes: online.map((node) => node.uuid), made: using(os_image_param).length };
    });
    ctx.intend(toDelete(null, `delete image ${image_name} from all nodes`));
    ctx.pointOfNoReturn();
    await ctx.commit('remove', [{ type: 'image-remove', time: ctx.wall(), name: image_name }]);
    if (made > 0)
      await ctx.log(`instances that were made from it (${made}) now need another image to be reinstalled`);
    await Promise.all(
      nodes.map((node, at) =>
        ctx.step(`prune-${at}`, node, 'image.prune', { image: uuid }, { tolerate_lost: true }),
      ),
    );
    return null;
  },
};
