import { cacheTag } from 'next/cache';

export const generateStaticParams = () => [];

async function shared() {
  'use cache';
  cacheTag('shared');
  return (await fetch(`${process.env.ORIGIN}/articles/shared`)).text();
}

export default async function Page({ params }) {
  const { id } = await params;
  // The second request shows the test that this render has called the function.
  const [text] = await Promise.all([shared(), fetch(`${process.env.ORIGIN}/rendering/${id}`)]);
  return <p>{text}</p>;
}
