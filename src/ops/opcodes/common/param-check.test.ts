import assert from 'node:assert/strict';
import test from 'node:test';
import { checkHvParams } from './param-check.ts';

test('an unknown hypervisor parameter gets suggestions and the command that lists all', () => {
  const table = [
    ['disk_typo', /"disk_typo" \(did you mean disk_type\?\); .* skein instance list-parameters kvm$/],
    ['chroot', /did you mean use_chroot\?/],
    ['kernel', /did you mean kernel_path or kernel_args\?/],
    ['zzz', /parameter "zzz"; to see all/],
  ] as const;
  for (const [name, message] of table) assert.throws(() => checkHvParams('kvm', { [name]: 1 }), { message });
});
