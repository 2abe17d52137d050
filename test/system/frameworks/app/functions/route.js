import { connect } from '@cashe/client';
import { unstable_cache } from 'next/cache';

let connecting;
const one = async () => 1;

async function call(name) {
  connecting ??= connect(process.env.CASHE_URL, { lazy: true });
  const run = (await connecting).cached(name, one);
  return run().catch((error) => error.message);
}

async function inUseCache() {
  'use cache';
  return call('used');
}

export async function GET() {
  const calls = [call('direct'), inUseCache(), unstable_cache(() => call('unstable'))()];
  return Response.json(await Promise.all(calls));
}
