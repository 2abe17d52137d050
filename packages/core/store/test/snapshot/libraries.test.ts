import { EffectKind, encodeLibraries, LibraryTable } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { encodeEffect } from '../../../codec/test/support/encode-effect.js';
import { SavedEntries } from '../../src/index.js';
import { Driver, restore, snapshotOf } from '../support/driver.js';
import { commit, effectFor } from '../support/effects.js';

function withLibrary(code: string): Driver {
  const functions = [{ name: 'f', description: '', flags: ['no-writes'] }];
  const table = new LibraryTable(3, [{ name: 'lib', code, functions }]);
  const driver = new Driver();
  driver.session = driver.open();
  const replace = encodeEffect(EffectKind.LIBRARIES, '', '', encodeLibraries(table), 0, 0);
  commit(driver, [replace], [effectFor.flush(0)]);
  return driver;
}

it('function libraries outlast a flush, and are in snapshots and backups', () => {
  const { machine } = withLibrary('code\xff');
  const snapshot = snapshotOf(machine);
  const { libraries } = restore([snapshot], machine.appliedIndex).keyView(0);
  expect([libraries.version, libraries.find('F')?.[0].code]).toEqual([3, 'code\xff']);
  expect(libraries.libraries).toEqual(machine.keyView(0).libraries.libraries);
  expect(new SavedEntries().push(snapshot)).toMatchObject([
    { type: 'function', storedKey: 'lib', content: ['code\xff'] },
  ]);
});

it('function libraries are part of the digest', () => {
  expect(withLibrary('one').machine.digest()).not.toEqual(withLibrary('two').machine.digest());
});
