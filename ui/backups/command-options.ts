/** Turns parameters of an opcode into the CLI's options of the same names. `true` stands for a flag. */
export const optionsOf = (params: object): string[] =>
  Object.entries(params).flatMap(([key, value]) => [
    `--${key.replaceAll('_', '-')}`,
    ...(value === true ? [] : [String(value)]),
  ]);
