import { connect } from '@cashe/client';
import { fetchCache } from '@cashe/client/http';
import { cookies, headers } from 'next/headers';

const connecting = connect(process.env.CASHE_URL, { lazy: true });

async function handler(request, { params }) {
  const { id } = await params;
  (await connecting).dependOn(`item:${id}`);
  if (id === 'address') return Response.json((await headers()).get('x-forwarded-for'));
  if (id === 'cookie') (await cookies()).set('seen', request.method);
  return Response.json(Math.random());
}

export const GET = fetchCache(connecting, handler, { name: 'items' });
