import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node_verbs, verbTraits } from './node-verbs.ts';
import type { VerbTraits } from './verb.ts';

function hasVerbs(trait: keyof VerbTraits, value: true | number, expected: string): void {
  test(`exactly the expected verbs have ${trait} = ${value}`, () => {
    const found = Object.keys(node_verbs).filter((name) => verbTraits(name)[trait] === value);
    assert.deepEqual(found.sort(), expected.split(/\s+/));
  });
}

hasVerbs(
  'lease',
  true,
  `backup.create backup.load backup.restore disk.adopt disk.copy disk.create disk.extend
    disk.grow disk.make disk.mirror disk.reopen export.restore export.send helper.run instance.arrive
    instance.clone instance.enroll-certificates instance.receive instance.start os.create os.image os.rename
    replica.compact replica.load replica.seed replica.send replica.verify
    snapshot.restore snapshot.take takeover.clear-ends transfer.receive transfer.send`,
);
hasVerbs(
  'writes',
  true,
  `backup.create backup.load backup.restore disk.copy disk.extend export.restore helper.run
    instance.clone instance.enroll-certificates
    os.create os.image os.rename replica.compact replica.load replica.seed replica.send replica.verify
    snapshot.restore snapshot.take transfer.receive transfer.send`,
);
hasVerbs(
  'abortable',
  true,
  `backup.await-boot backup.config backup.create backup.find backup.load backup.restore backup.verify
    backup.write disk.compare disk.copy disk.make disk.mirror export.restore export.send
    helper.run image.checksum image.copy image.fetch instance.await-ready instance.clone instance.receive
    instance.send instance.unplug node.hooks os.create os.image os.rename replica.accept replica.compact replica.confirm
    replica.load replica.prune replica.seed replica.send replica.verify snapshot.copy snapshot.restore snapshot.take
    test.delay transfer.receive transfer.send`,
);
hasVerbs(
  'read_only',
  true,
  `backup.describe backup.find backup.list device.list disk.fit disk.info disk.inspect disk.may-mirror
    instance.describe instance.may-plug instance.state lvm.report node.check
    node.check-certificate node.lacks-addresses node.look-up node.storage node.verify pool.check pool.overlap
    space.measure switch.check takeover.check
    takeover.dry-start takeover.record transfer.check`,
);
hasVerbs('deletes', true, `disk.remove instance.unreceive`);
hasVerbs('repeatable', true, `instance.arrive instance.start`);
hasVerbs('attempt_minutes', 10, `disk.create disk.extend node.hooks`);
hasVerbs(
  'attempt_minutes',
  60,
  `backup.await-boot backup.create backup.load backup.verify disk.copy helper.run
    image.copy image.fetch instance.await-ready instance.send instance.stop os.create os.image os.rename
    replica.accept replica.compact replica.confirm replica.load replica.seed replica.send replica.verify test.delay`,
);

test('a verb without a row has no traits', () => {
  for (const name of ['commit', 'constructor']) assert.deepEqual(verbTraits(name), { lease: false });
});
