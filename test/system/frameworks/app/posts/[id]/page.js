import { cacheTag } from 'next/cache';

export const generateStaticParams = () => [{ id: 'built' }];

async function computed(id) {
  'use cache';
  cacheTag(`computed:${id}`);
  return Math.random();
}

export default async function Post({ params }) {
  const { id } = await params;
  // As many and as long as Next.js allows.
  const tags = Array.from({ length: 128 }, (_, at) => `${id}:${at}`.padEnd(256, '.'));
  const response = await fetch(`${process.env.ORIGIN}/${id}`, {
    cache: 'force-cache',
    next: { tags },
  });
  return <p>{`${await response.text()} ${await computed(id)} ${Math.random()}`}</p>;
}
