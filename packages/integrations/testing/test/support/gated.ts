/** A loader whose calls wait until the test finishes them. */
export function gated() {
  const finish = [];
  return { finish, load: () => new Promise((resolve) => finish.push(resolve)) };
}
