/**
 * Changes to the code of the pinned Lua build, where it differs from the Lua in Redis. Each one
 * replaces a sequence of WebAssembly instructions that occurs exactly once. The package's README
 * explains how to redo them for another build.
 */

interface Patch {
  readonly name: string;
  /** Both in hexadecimal, with a space between instructions. */
  readonly find: string;
  readonly replace: string;
}

const patches: readonly Patch[] = [
  // Lua 5.1 hashes at most 32 bytes of a string, so long keys or payloads that differ in a few
  // bytes collide, and creating n of them takes O(n²) time. The patch changes the distance between
  // hashed bytes from `(length >> 5) + 1` to `(length >> 31) + 1`, which is 1.
  //
  // Where: lstring.c. The function that the export `lua_pushlstring` calls with the pointer and the
  // length starts with this shift. The later `i32.const 5`, `i32.shl` is the hash itself.
  // Change: `i32.const 5` before `i32.shr_u` becomes `i32.const 31`.
  {
    name: 'luaS_newlstr',
    find: '2002 2002 4105 76 2205 4b',
    replace: '2002 2002 411f 76 2205 4b',
  },
  // Hashing byte by byte would be most of the cost of a large argument or reply. The patch first
  // hashes all but the first KiB in words, so that short keys keep Redis's order in a table.
  //
  // Where: in the same function, before the loop. Local 1 is the string, 3 the number of bytes
  // that are left, and 4 the hash.
  // Change: insert `while (left > 1024) { left -= 8; hash = mix(mix(hash, word), nextWord) }`,
  // where `mix(hash, word)` is `rotl(hash ^ word, 13) * 0x1b873593`.
  {
    name: 'the hash of long strings',
    find: '2107 2002 2103 0340 2003 2006 6a 2d0000',
    replace:
      '2107 2002 2103 0240 0340 2003 418008 4d 0d01 2003 4108 6b 2203 2001 6a 280000 2004 73 ' +
      '410d 77 4193eb9cdc01 6c 2003 2001 6a 280004 73 410d 77 4193eb9cdc01 6c 2104 0c00 0b 0b ' +
      '0340 2003 2006 6a 2d0000',
  },
  // A call of a vararg function copies its named parameters, but Lua 5.1 reserves no stack for the
  // missing ones and writes beyond its end. The patch adds `numparams` to `maxstacksize`.
  //
  // Where: ldo.c. The stack check loads `maxstacksize`, the byte at offset 75 of a `Proto`, and
  // compares 16 times that with the free stack. Local 11 holds the `Proto`.
  // Change: after that load, insert `local.get 11`, `i32.load8_u offset=73` (`numparams`) and
  // `i32.add`.
  {
    name: 'luaD_precall',
    find: '220b 2d004b 2206',
    replace: '220b 2d004b 200b 2d0049 6a 2206',
  },
  // `lua_Integer` has 32 bits here, and a larger number becomes the minimum, which would make
  // `s:sub(2, 1e10)` empty. With the patch, a number from 2^31 up to 2^63 becomes the maximum.
  //
  // Where: lapi.c, exported by name. After `i32.trunc_f64_s`, the branch for a number that is out
  // of range yields `i32.const -2147483648`. Local 3 holds the number, n.
  // Change: that constant becomes `select(2147483647, -2147483648, (n > 0) & (n < 2^63))`.
  {
    name: 'lua_tointeger',
    find: '2003 aa 0c01 0b 418080808078 0b 2002 4110 6a',
    replace:
      '2003 aa 0c01 0b 41ffffffff07 418080808078 ' +
      '2003 440000000000000000 64 2003 44000000000000e043 63 71 1b 0b 2002 4110 6a',
  },
  // Unlike Redis, this build rejects `[[` inside a long string or comment. The patch always takes
  // the branch around that error.
  //
  // Where: llex.c. The error is the only use of `i32.const 5014`, the address of the text "nesting
  // of [[...]] is deprecated". The `br_if` before it skips the error if the brackets contain `=`.
  // Change: its condition, `local.get 2`, becomes `i32.const 1`.
  { name: 'read_long_string', find: '2002 0d03 2000 419627', replace: '4101 0d03 2000 419627' },
];

function bytesOf(hex: string): Buffer {
  return Buffer.from(hex.replaceAll(' ', ''), 'hex');
}

/** Returns the bodies of a module's functions with all patches applied. */
export function patched(bodies: readonly Buffer[]): Buffer[] {
  const result = [...bodies];
  for (const { name, find, replace } of patches) {
    const old = bytesOf(find);
    const [body, ...others] = result.filter((candidate) => candidate.includes(old));
    if (body === undefined || others.length > 0 || body.indexOf(old) !== body.lastIndexOf(old)) {
      throw new Error(`cannot patch ${name}: its instructions do not occur exactly once`);
    }
    const at = body.indexOf(old);
    const parts = [body.subarray(0, at), bytesOf(replace), body.subarray(at + old.length)];
    result[result.indexOf(body)] = Buffer.concat(parts);
  }
  return result;
}
