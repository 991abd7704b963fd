import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { findProgram } from '../process/program-path.ts';
import { droppingChain } from './forward-policy.ts';

const skip = (process.getuid() !== 0 || !(await findProgram('nft'))) && 'needs root and nft';

function judge(policy, own_rule, device) {
  const input = `table ip filter {
    chain INPUT { type filter hook input priority 0; policy drop; tcp dport 22 accept; }
    chain USER { ${own_rule}; }
    chain FORWARD {
      type filter hook forward priority 0; policy ${policy};
      jump USER; ct state established,related accept; icmp type echo-request accept; iifname "docker0" oifname != "docker0" accept;
    }
  }`;
  const script = 'nft "$0" && nft --terse list ruleset';
  return droppingChain(
    execFileSync('unshare', ['--net', 'sh', '-c', script, input], { encoding: 'utf8' }),
    device,
  );
}

test('a forward chain is reported only if none of its rules could accept the traffic of guests', {
  skip,
}, () => {
  assert.equal(judge('drop', 'return', 'br0'), 'FORWARD of the table ip filter');
  assert.notEqual(judge('drop', 'iifname "sknat*" accept', 'br0'), null);
  assert.equal(judge('drop', 'iifname "sknat*" accept', 'sknat7'), null);
  assert.equal(judge('drop', 'ip saddr 10.0.0.0/8 accept', 'br0'), null);
  for (const states of ['new,established', '{ established, new }', '!= invalid'])
    assert.equal(judge('drop', `ct state ${states} accept`, 'br0'), null, states);
  assert.equal(judge('accept', 'return', 'br0'), null);
});
