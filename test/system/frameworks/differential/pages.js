// Visits, revalidations and slow or failing renders of one page on two instances. Next.js's own
// response cache runs them, once on its default handler and once on Cashe's.
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { setImmediate } from 'node:timers/promises';
import { createCacheHandler } from '@cashe/client/next';
import { compare } from './compare.js';

const load = (path) => createRequire(import.meta.url)(`next/dist/server/${path}`);
load('node-environment-baseline');
const { IncrementalCache } = load('lib/incremental-cache');
const ResponseCache = load('response-cache').default;
const RenderResult = load('render-result').default;

const STEPS = 40;
/** Next.js takes a few turns of the event loop between one call of its cache and the next. */
const QUIET_TURNS = 5;
const preview = { previewModeId: 'secret' };
const manifest = { routes: {}, dynamicRoutes: {}, notFoundRoutes: [], preview };
const settings = {
  fs: { ...load('lib/node-fs-methods').nodeFs, readFileSync: () => JSON.stringify(manifest) },
  serverDistDir: import.meta.dirname,
  maxMemoryCacheSize: 2 ** 26,
  previewProps: preview,
  prerenderManifest: manifest,
};

let clockMs = 0;
performance.now = () => {
  clockMs += 0.001;
  return clockMs;
};
// Next.js logs each render that fails in the background.
console.error = () => undefined;

const openCalls = new Set();
function counted(call) {
  openCalls.add(call);
  return call.finally(() => openCalls.delete(call));
}

async function settle() {
  for (let quiet = 0; quiet < QUIET_TURNS; quiet = openCalls.size > 0 ? 0 : quiet + 1) {
    await Promise.allSettled(openCalls);
    await setImmediate();
  }
}

class Cache extends IncrementalCache {
  get = (...args) => counted(super.get(...args));
  set = (...args) => (this.isOvertaken ? undefined : counted(super.set(...args)));
}

async function play(handlers, pick) {
  const path = `/${randomUUID()}`;
  const route = { kind: pick(['PAGES', 'APP_PAGE']), sourceRoute: path };
  const cacheControl = { revalidate: pick([false, 10, 60]), expire: undefined };
  const instances = handlers.map((CurCacheHandler) => ({
    cacheFor: (requestHeaders) => new Cache({ ...settings, CurCacheHandler, requestHeaders }),
    responses: new ResponseCache({ route }),
  }));
  const log = [`${route.kind} ${cacheControl.revalidate}`];
  /** When the render of the stored page began. */
  let storedStep = -1;

  function request(instance, step, isOnDemandRevalidate) {
    const incrementalCache = instance.cacheFor({
      'x-prerender-revalidate': isOnDemandRevalidate && 'secret',
    });
    const render = () =>
      new Promise((resolve, reject) => {
        log.push(`${step} renders`);
        instance.render = { step, readStep: storedStep, incrementalCache, resolve, reject };
      });
    instance.responses.get(path, render, { incrementalCache, isOnDemandRevalidate }).then(
      ({ value }) => log.push(`${step} sees ${value.html.toUnchunkedString()}`),
      ({ message }) => log.push(`${step} sees ${message}`),
    );
  }

  function finish(instance, isGood) {
    if (instance.render === undefined) return;
    const { step, readStep, incrementalCache, isJoined, resolve, reject } = instance.render;
    instance.render = undefined;
    // Unlike Next.js, Cashe would not keep the page of a render that a revalidation has joined.
    const succeeds = isGood && !isJoined;
    // The manual promises that the render that began last wins. The default handler needs help.
    const isStock = !incrementalCache.hasCustomCacheHandler;
    incrementalCache.isOvertaken = isStock && (succeeds ? step : readStep) < storedStep;
    if (!succeeds) return reject(new Error('an error'));
    storedStep = Math.max(storedStep, step);
    const html = RenderResult.fromStatic(`page ${step}`, 'text/html');
    const headers = route.kind === 'PAGES' ? {} : { 'x-next-cache-tags': path };
    resolve({ cacheControl, value: { kind: route.kind, html, headers, pageData: {} } });
  }

  const actions = {
    visit: (instance, step) => request(instance, step, false),
    revalidate(instance, step) {
      if (instance.render) instance.render.isJoined = true;
      request(instance, step, true);
    },
    succeed: (instance) => finish(instance, true),
    fail: (instance) => finish(instance, false),
    wait() {
      clockMs += 100_000;
    },
    async revalidateTag(instance) {
      // Only Cashe applies it to renders in progress.
      if (instances.some(({ render }) => render)) return;
      await instance.cacheFor({}).revalidateTag(path, pick([undefined, {}]));
    },
  };

  for (let step = 0; step < STEPS; step++) {
    const [at, action] = [
      pick([0, 1]),
      pick([...Object.keys(actions), 'visit', 'visit', 'succeed']),
    ];
    const length = log.push(`${step}: ${action} on ${at}`);
    clockMs += 5;
    await actions[action](instances[at], step);
    await settle();
    log.push(...log.splice(length).sort());
  }
  return log;
}

const connection = { timeoutMs: 100_000, breakAfterMs: undefined };
const shared = () => createCacheHandler({ connection });
await compare(play, [undefined, undefined], [shared(), shared()]);
