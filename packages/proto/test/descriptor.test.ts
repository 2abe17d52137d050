// The descriptor set must describe what the generated code speaks.
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import * as main from '@cashe/proto';
import * as data from '@cashe/proto/data';
import { describe, expect, it } from '@jest/globals';

const { file: files } = fromBinary(
  FileDescriptorSetSchema,
  new Uint8Array(Buffer.from(main.descriptorSetBase64, 'base64')),
);

describe('the descriptor set', () => {
  it('has every method of the generated services under its path', () => {
    const described = files.flatMap((file) =>
      file.service.flatMap((service) =>
        service.method.map((method) => `/${file.package}.${service.name}/${method.name}`),
      ),
    );
    const generated = Object.entries({ ...main, ...data })
      .filter(([name]) => name.endsWith('Service'))
      .flatMap(([, service]) => Object.values(service).map(({ path }) => path));
    expect(described.sort()).toEqual(generated.sort());
  });

  it('has each file after those it imports, and leaves none out', () => {
    const seen = new Set<string>();
    for (const file of files) {
      expect(file.dependency.filter((name) => !seen.has(name))).toEqual([]);
      seen.add(file.name);
    }
    expect(seen.size).toBe(7);
  });
});
