/** The parameter `smbios_uuid` identifies one machine, so a copy of an instance must not get it. */
import type { Params } from '../value-types.ts';

export function withoutSmbiosUuid({ smbios_uuid: _own, ...shared }: Params): Params {
  return shared;
}

export function isSmbiosUuidTaken(hvparams: Params, instances: readonly { hvparams: Params }[]): boolean {
  const uuid = hvparams['smbios_uuid'];
  return Boolean(uuid) && instances.some((each) => each.hvparams['smbios_uuid'] === uuid);
}
