// Checks that every configuration which a release's loader accepts is accepted by another build.
//
//   node test/compatibility/check-options.mjs FILE CURRENT_DIRECTORY
//
// FILE has a JSON array of outputs of list-configurations.mjs. For each of them, this script prints
// as JSON the errors that its configurations now cause.
import { readFileSync } from 'node:fs';
import { loaderOf } from './config-loader.mjs';

const current = await loaderOf(process.argv[3]);
const brokenOf = ({ files, accepted }) => [
  ...files.flatMap((file) => current.errorsInFile(file).map(({ message }) => message)),
  ...accepted.flatMap((values) =>
    current.errorsOf(values).map(({ message }) => `${JSON.stringify(values)}: ${message}`),
  ),
];
console.log(JSON.stringify(JSON.parse(readFileSync(process.argv[2], 'utf8')).map(brokenOf)));
