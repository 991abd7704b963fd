/** Tells a preview which disks a modification of an instance creates and deletes. */
import { holdersOf, inTurn, toCreateDisks, toDelete } from '../../../preview/intentions.ts';
import type { Intention } from '../../../preview/preview-types.ts';
import type { DevicePlan } from '../instance-devices.ts';

export const toChangeDisks =
  ({ facts: { uuid, name }, made, removed, adopted = {}, loose = [] }: DevicePlan): Intention =>
  (preview) => {
    const holders = holdersOf(preview.cluster.state, uuid);
    const created = made.filter((disk) => adopted[disk.uuid] === undefined);
    const deleted = removed.map(
      ({ spec }) => `delete disk ${spec.index} (${spec.size} MiB) of instance ${name}`,
    );
    return inTurn(
      toCreateDisks(name, created, created[0]?.mirror?.nodes ?? holders),
      toCreateDisks(name, loose, holders.slice(0, 1)),
      toDelete(name, ...deleted),
    )(preview);
  };
