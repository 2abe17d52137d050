// Some pages show a few lines of a larger file, which cannot run alone.
import { expect, it } from '@jest/globals';
import { codeBlocks, readPage } from './markdown.js';

/** An excerpt leaves out the options of an RPC, which follow its brace. */
const linesOf = (text: string): string[] =>
  text.split('\n').map((line) => line.trim().replace(/^(rpc .*) {$/, '$1;'));

it.each([
  ['README.md', 'proto', 'proto/cashe/v1/kv.proto'],
  ['docs/guides/grpc.md', 'go', 'examples/grpc/go/counter.go'],
  ['docs/guides/grpc.md', 'python', 'examples/grpc/python/counter.py'],
])('the lines that %s shows as %s are in %s, in that order', (page, language, file) => {
  const [excerpt] = codeBlocks(readPage(page)).filter((block) => block.language === language);
  const source = linesOf(readPage(file));
  for (const line of linesOf(excerpt!.code).filter(Boolean)) {
    expect(source).toContain(line);
    source.splice(0, source.indexOf(line) + 1);
  }
});
