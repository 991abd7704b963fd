/** Follows the disks of an import through every store that they fill. This module does no I/O. */

import type { Store, SurveyedInstance } from '../../src/config/storage/import-stores.ts';

/** The most that a guest's disks can take before they are in an instance. */
export interface Staged {
  readonly store: Store;
  /** What an earlier attempt has left there, and what the copy takes over. */
  readonly present_mib: number;
  /** The space while layers are merged, and afterwards. */
  readonly peak_mib: number;
  readonly kept_mib: number;
  /** The size of the finished images. */
  readonly images_mib: number;
}

export interface Passage {
  /** Null if the temporary files are not counted, as in a list. */
  readonly staged: Staged | null;
  /** In the order of their creation. `catalogs` are those that hold the images meanwhile. */
  readonly instances: readonly (SurveyedInstance & { readonly catalogs: readonly Store[] })[];
}

export interface Shortage {
  readonly text: string;
  /** Whether the import would fail even if the disks were empty. */
  readonly is_certain: boolean;
}

type Use = readonly [what: string, size_mib: number];

const total = (uses: readonly Use[]): number => uses.reduce((sum, [, size_mib]) => sum + size_mib, 0);

function shortageText({ label, free_mib, reserve_mib }: Store, uses: readonly Use[]): string {
  const parts = [...Map.groupBy(uses, ([what]) => what)].map(
    ([what, own]) => `${total(own)} MiB for ${what}`,
  );
  const reserve = reserve_mib > 0 ? `, of which ${reserve_mib} MiB must stay free` : '';
  return `there is not enough space in ${label}: it has ${free_mib} MiB free${reserve}, and the import needs up to ${parts.join(' and ')}`;
}

/** Returns, for each guest in the order of their imports, the worst lack of space that it meets, or null. */
export function shortages(passages: readonly Passage[]): readonly (Shortage | null)[] {
  const taken = new Set<{ readonly space: string; readonly use: Use }>();
  /** The space of earlier attempts, which is counted as used now but is given back. */
  const returned: { readonly space: string; readonly size_mib: number }[] = [];
  return passages.map(({ staged, instances }) => {
    const found: Shortage[] = [];
    function take(given: Store, what: string, size_mib: number, is_checked = true): Disposable {
      const { space } = given;
      const entry = { space, use: [what, size_mib] as const };
      taken.add(entry);
      const back = returned.reduce((sum, each) => sum + (each.space === space ? each.size_mib : 0), 0);
      const store = { ...given, free_mib: given.free_mib + back };
      const uses = [...taken].flatMap((each) => (each.space === space ? [each.use] : []));
      if (is_checked && total(uses) > store.free_mib - store.reserve_mib)
        found.push({ text: shortageText(store, uses), is_certain: false });
      return { [Symbol.dispose]: () => taken.delete(entry) };
    }
    if (staged) {
      const { store, present_mib, peak_mib } = staged;
      returned.push({ space: store.space, size_mib: present_mib });
      // The staging directory on its own has been checked already.
      const is_shared = [...taken].some(({ space }) => space === store.space);
      take(store, 'the temporary copy', peak_mib, is_shared)[Symbol.dispose]();
    }
    using _copy = staged && take(staged.store, 'the temporary copy', staged.kept_mib, false);
    for (const { disks, quota, catalogs } of instances) {
      using images = new DisposableStack();
      const holdImages = (store: Store | undefined): void => {
        if (staged && store) images.use(take(store, 'temporary images', staged.images_mib));
      };
      const [first, ...others] = catalogs;
      holdImages(first);
      if (first) holdImages(quota?.store);
      // The primary node fetches each image only when it fills that disk, so earlier disks are there by then.
      for (const { store, size_mib, overcommits } of disks) {
        take(store, 'disks', size_mib);
        if (!overcommits && size_mib > store.free_mib + (staged?.present_mib ?? 0))
          found.push({ text: shortageText(store, [['one disk', size_mib]]), is_certain: true });
      }
      if (quota) take(quota.store, 'disks', quota.size_mib);
      for (const store of others) holdImages(store);
    }
    return found.find(({ is_certain }) => is_certain) ?? found[0] ?? null;
  });
}
