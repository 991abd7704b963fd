/**
 * The default answers of a fake node in tests to the remote calls (verbs) that replicate instances between
 * clusters. A test can override them with `backup_answers`.
 */

import type { StoredBackup } from '../../verbs/backup-verbs.ts';
import type { VerbName } from '../../verbs/node-verbs.ts';
import { fake_backup_id, fakeBackupAnswer } from '../fake-backups.ts';
import type { FakeCall, FakeVerbs } from '../fake-node.ts';

const point = { id: fake_backup_id, time: 1, size_bytes: 1 << 20 };

const answers =
  (usual: unknown) =>
  ({ backup_answers, verb }: Pick<FakeCall<VerbName>, 'backup_answers' | 'verb'>): unknown =>
    backup_answers?.[verb] ?? usual;

export const replica_verbs = {
  'replica.send': answers({ ...point, method: 'it is a full copy' }),
  'replica.confirm': answers(null),
  'replica.accept': (call) => {
    const { folder } = call.state.get('site_replicas', call.args.instance)!;
    const { settings } = fakeBackupAnswer('backup.find', folder) as StoredBackup;
    return answers({ size_bytes: point.size_bytes, settings, compact: false })(call);
  },
  'replica.load': answers(null),
  'replica.compact': answers({ intact: true }),
  'replica.verify': answers({ differing_bytes: 0 }),
  'replica.seed': answers({ ...point, id: '20260301T021600Z-5eed00' }),
  'replica.prune': answers(null),
} satisfies Partial<FakeVerbs>;
