const handler = `${import.meta.dirname}/cache-handler.mjs`;

export default {
  cacheHandler: handler,
  cacheHandlers: { default: handler, remote: handler },
  // These only make the build cheaper, except for `useCache`.
  experimental: {
    useCache: true,
    cpus: 1,
    turbopackFileSystemCacheForBuild: false,
    turbopackMinify: false,
    turbopackSourceMaps: false,
  },
};
