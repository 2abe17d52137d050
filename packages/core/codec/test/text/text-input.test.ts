import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { printable, redactAddress, redactSecrets } from '../../src/text/safe-text.js';
import { decodePem, decodeText } from '../../src/text/text-input.js';
import { parseJson } from '../../src/text/text-syntax.js';

const text = 'a: 1\r\nb: Zürich 😀\n';
const utf16 = (content) => Buffer.from(content, 'utf16le');

function errorOf(read) {
  try {
    read();
    return undefined;
  } catch (error) {
    return error.describe('input');
  }
}

describe('decodeText', () => {
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a BOM', Buffer.from(`\ufeff${text}`)],
    ['UTF-16LE with a BOM', utf16(`\ufeff${text}`)],
    ['UTF-16BE with a BOM', utf16(`\ufeff${text}`).swap16()],
  ])('reads %s', (_name, bytes) => {
    expect(decodeText(bytes)).toBe(text);
  });

  it('reads long non-ASCII text unchanged', () => {
    const long = 'é😀x'.repeat(20_000);
    expect(decodeText(Buffer.from(long))).toBe(long);
    expect(decodeText(utf16(`\ufeff${long}`))).toBe(long);
  });

  it.each([
    [/line 2, is not UTF-8 .*Latin-1/, Buffer.from('a: 1\r\nb: Zürich', 'latin1')],
    [/has a NUL .*UTF-32/, Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])],
    [/has a NUL .*without a byte order mark/, utf16(text)],
    [/has a NUL .*without a byte order mark/, utf16('a: 1').swap16()],
    [/line 2, is not UTF-8 or UTF-16 .*cut off/, utf16(`\ufeff${text}`).subarray(0, -1)],
    [/has a NUL .*binary data/, Buffer.from([0x1f, 0x8b, 8, 0])],
    [/line 2, has a NUL/, Buffer.concat([Buffer.from('a: 1\n'), utf16('b: 2')])],
  ])('rejects input that %s', (message, bytes) => {
    expect(errorOf(() => decodeText(bytes))).toMatch(message);
  });
});

describe('decodePem', () => {
  const pem = '-----BEGIN CERTIFICATE-----\n';

  it('accepts UTF-16 and Latin-1 comments, and names DER', () => {
    expect(decodePem(utf16(`\ufeff${pem}`))).toBe(pem);
    expect(decodePem(Buffer.from(`# Zürich\n${pem}`, 'latin1'))).toContain(pem);
    expect(errorOf(() => decodePem(Buffer.from([0x30, 0x82, 1, 0])))).toContain('is DER');
  });
});

describe('parseJson', () => {
  it.each([
    [' \n', 'input is empty'],
    ['{\n"a": 1,\n}', 'line 3, is not JSON: Expected double-quoted property name'],
    ['{\r// note\r}', 'line 2, is not JSON: Expected property name'],
    [
      '{"name": "value",\n\n"a": hunter2,\n"other": "value"}',
      'line 3, is not JSON: Unexpected char',
    ],
    ['{“a”: 1}', 'straight double quotes'],
    ['["C:\\dir"]', 'Bad escaped character'],
    ['[1,\n2,\n', 'line 2, is not JSON: it ends early'],
    ['['.repeat(400_000), 'nested more than 64 levels'],
  ])('explains error %#', (json, message) => {
    expect(errorOf(() => parseJson(json))).toContain(message);
  });

  it('counts no brackets inside strings', () => {
    const list = ['\\', '"', '['.repeat(100)];
    expect(parseJson(JSON.stringify(list))).toEqual(list);
    expect(errorOf(() => parseJson(`["\\\\",${'['.repeat(100)}`))).toContain('nested');
  });

  it('quotes nothing of the input', () => {
    const json = '{"§§ at position 1": ["§§", 1.5], "a": {"§": null, "b": "§§§§§§§§§§"}}';
    const edit = fc.constantFrom('', ...'§",:[]{}\\u0-.e\n');
    fc.assert(
      fc.property(fc.nat(json.length), edit, (at, char) => {
        const edited = json.slice(0, at) + char + json.slice(at + 1);
        expect(errorOf(() => parseJson(edited)) ?? '').not.toContain('§');
      }),
      { numRuns: 1_000 },
    );
  });
});

describe('untrusted text', () => {
  it('has its control characters escaped in a way that JSON understands', () => {
    const hostile = 'a\x1b[2J\x7f\x9b\u2028\u202e\nü';
    const json = printable(JSON.stringify(hostile));
    expect(json).toMatch(/^[ -~ü]+$/);
    expect(JSON.parse(json)).toBe(hostile);
  });

  it.each([
    ['redis://app:p@ss/w rd@db:6379/0', 'redis://***@db:6379/0'],
    ['app:secret@db:6379', '***@db:6379'],
    ['db:6379,password=secret', 'db:6379,***'],
    ['https://db?token=a@secret', 'https://***'],
    ['[::1]:3000', '[::1]:3000'],
  ])('loses the credentials of the address %s', (address, shown) => {
    expect(redactAddress(address)).toBe(shown);
  });

  it('loses passwords and private keys inside a message', () => {
    const key = '-----BEGIN EC PRIVATE KEY-----\nAAAA\n-----END EC PRIVATE KEY-----';
    expect(redactSecrets(`at redis://a:b@c and ${key}!`)).toBe(
      'at redis://***@c and (private key)!',
    );
  });
});
