export default async function publish(request, response) {
  await response.revalidate(request.query.path);
  response.end();
}
