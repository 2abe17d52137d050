/** Returns a function that restores the current properties of `object`. */
function remember(object) {
  const before = Object.getOwnPropertyDescriptors(object);
  const keys = Reflect.ownKeys(before).filter(
    (key) => before[key].configurable || before[key].writable,
  );
  return () => {
    for (const key of Reflect.ownKeys(object)) {
      if (!Object.hasOwn(before, key)) Reflect.deleteProperty(object, key);
    }
    for (const key of keys) Object.defineProperty(object, key, before[key]);
  };
}

module.exports = { remember };
