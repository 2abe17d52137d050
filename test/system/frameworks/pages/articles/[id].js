export const getStaticPaths = () => ({ paths: ['/articles/draft'], fallback: 'blocking' });

export async function getStaticProps({ params }) {
  const text = await (await fetch(`${process.env.ORIGIN}/articles/${params.id}`)).text();
  if (text === 'broken') throw new Error('the article is broken');
  return text ? { props: { text } } : { notFound: true };
}

export default function Article({ text }) {
  return <p>{text}</p>;
}
