/**
 * The node parameters of automatic memory ballooning. They are stored only if they are set, so that older
 * releases in the cluster never see them.
 */
import type { Params } from '../model.ts';

export const default_balloon_params = {
  auto_balloon: false,
  /** MiB of available memory that ballooning keeps for the host itself. */
  balloon_reserve: 1024,
} as const;

export const balloon_level = 3;

const isBalloonParam = (name: string): boolean => Object.hasOwn(default_balloon_params, name);

export const setsBallooning = (ndparams: Params): boolean => Object.keys(ndparams).some(isBalloonParam);

/** Removes these parameters for an export to Ganeti, which refuses node parameters that it does not know. */
export const withoutBallooning = (ndparams: Params): Params =>
  Object.fromEntries(Object.entries(ndparams).filter(([name]) => !isBalloonParam(name)));
