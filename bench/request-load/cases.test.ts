import assert from 'node:assert/strict';
import { test } from 'node:test';
import { api_methods } from '../../src/node/services/api/api-methods.ts';
import { resources } from '../../src/node/services/rapi/resources.ts';
import { method_cases } from './method-cases.ts';
import { route_cases } from './route-cases.ts';

const namesWithCases = (cases: Readonly<Record<string, readonly unknown[]>>): readonly string[] =>
  Object.keys(cases)
    .filter((name) => cases[name]!.length > 0)
    .sort();

test('every API method has its costliest request in method-cases.ts', () => {
  assert.deepEqual(namesWithCases(method_cases), Object.keys(api_methods).sort());
});

test('every route of the remote API has its costliest request in route-cases.ts', () => {
  assert.deepEqual(
    namesWithCases(route_cases),
    resources.map(({ method, path }) => `${method} ${path}`).sort(),
  );
});
