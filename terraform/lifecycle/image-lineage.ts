/**
 * Decides whether a configuration still names the image from which an instance was created. An image gets
 * another UUID with each build, and can be removed or added again under another name. None of that may
 * replace the instance, so its memo collects the names and UUIDs that the image has had.
 */

import type { Session } from '../cluster/session.ts';
import type { Values } from '../model/attributes.ts';
import { image } from '../resources/image.ts';
import { areBuildsOfOneImage, type CatalogImage, readCatalog, uuidsOf } from '../resources/image-catalog.ts';
import type { Lineage, Stored } from './read.ts';
import { isUuid } from './references.ts';

type Catalog = readonly CatalogImage[];

const hasAlias = (entry: CatalogImage, aliases: readonly string[]): boolean =>
  [entry.name, ...uuidsOf(entry)].some((alias) => aliases.includes(alias));

/**
 * The lineage that the memo has, or else a new one. Release 0.3.0 recorded none, and the UUID in its state
 * may be gone from the catalog. The instance's own record of the image's name then stands in for it.
 */
function knownLineage({ state, memo }: Stored, catalog: Catalog): Lineage {
  const reference = String(state['image']);
  if (memo.image?.aliases.includes(reference)) return memo.image;
  const name = memo.reported?.['image'];
  const is_lost = isUuid(reference) && !catalog.some((entry) => hasAlias(entry, [reference]));
  return { aliases: is_lost && name ? [reference, String(name)] : [reference] };
}

/**
 * Adds what the catalog calls the image now. An image with another name counts only once the known names no
 * longer lead to the image, because two entries that exist side by side are two images.
 */
function lineageOf(stored: Stored, catalog: Catalog): Lineage {
  const known = knownLineage(stored, catalog);
  const named = catalog.filter((entry) => hasAlias(entry, known.aliases));
  const alike = catalog.filter((entry) => known.content && areBuildsOfOneImage(known.content, entry));
  const kept = named.find((entry) => alike.includes(entry));
  const found = kept ? [kept, ...named] : [...alike, ...named];
  if (!found[0]) return known;
  const { sha256, source } = found[0];
  const aliases = new Set([...known.aliases, ...found.flatMap((entry) => [entry.name, ...uuidsOf(entry)])]);
  return { aliases: [...aliases], content: { sha256, source } };
}

const hasImage = (values: Values | null | undefined): boolean => typeof values?.['image'] === 'string';

const catalogs = new WeakMap<Session, Promise<Catalog>>();

/**
 * Returns the function that records the lineage in the memo of an object with these values. It cannot fail,
 * so it is safe to call after a creation.
 */
export async function lineageRecorder(
  session: Session,
  values: Values | null | undefined,
): Promise<(stored: Stored) => Stored> {
  if (!hasImage(values)) return (stored) => stored;
  // All instances of a plan share one query. An apply may change the catalog itself.
  if (session.is_applying || !catalogs.has(session)) catalogs.set(session, readCatalog(session));
  const catalog = await catalogs.get(session)!;
  return (stored) => ({ ...stored, memo: { ...stored.memo, image: lineageOf(stored, catalog) } });
}

/**
 * Whether this plan adds the image again, under its name or under a new one. Its UUID is then unknown, so an
 * unknown reference is taken to mean it. If that is wrong, the next plan replaces the instance.
 */
function isPlannedBuild({ pending, renamed }: Session, name: string, wanted: unknown): boolean {
  const key = `${image.type}/${name}`;
  return wanted === undefined ? pending.has(key) || renamed.has(key) : renamed.get(key) === wanted;
}

/** Returns the configuration with the `image` of the state, if both mean the same image. */
export async function withKeptImage(
  session: Session | null,
  prior: Stored | null,
  config: Values,
): Promise<Values> {
  const [before, wanted] = [prior?.state['image'], config['image']];
  if (!session || !prior || !hasImage(prior.state) || wanted === null || wanted === before) return config;
  // The shared query may be older than the data source that has supplied the reference.
  const { aliases } = lineageOf(prior, await readCatalog(session));
  const is_same = aliases.some(
    (alias) => alias === wanted || (!isUuid(alias) && isPlannedBuild(session, alias, wanted)),
  );
  return is_same ? { ...config, image: before } : config;
}
