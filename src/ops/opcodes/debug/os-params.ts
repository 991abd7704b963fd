/**
 * Tests whether secret OS parameters reach a node that can decrypt them. Ganeti logs their values; Skein logs
 * only their names and lengths.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { nullable, params, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';
import { osParamTexts } from '../instance/os-check.ts';

const parse = parser({ osparams_secret: nullable(params) });

export const testOsParams: Opcode<{ readonly secrets: Readonly<Record<string, string>> }> = {
  id: 'OP_TEST_OS_PARAMS',
  version: 1,
  rights: 'internal',
  parse(input) {
    const secrets = osParamTexts(parse(input).osparams_secret ?? {});
    if (Object.keys(secrets).length === 0)
      throw wrongInput('osparams_secret is empty: expected at least one parameter');
    return { secrets };
  },
  summary: () => summary('OP_TEST_OS_PARAMS', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, { secrets }) {
    const node = await ctx.learn('node', () => ctx.ports.leader());
    const { found } = await ctx.step('read', node, 'test.secrets', { secrets });
    await ctx.log(`Secret OS parameters: ${found.join(', ')}`);
    return null;
  },
};
