import { cacheTag } from 'next/cache';

async function computed() {
  'use cache: remote';
  cacheTag('remote');
  return Math.random();
}

export const GET = async () => new Response(`<p>${await computed()}</p>`);
