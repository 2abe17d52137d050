/** The tables and queries of the two applications, which are the same in every case. */
import type { Pool } from 'pg';
import { requirePeer } from '../caching/peers.js';

export const COMMENTS_PER_POST = 4;
export const POSTS_PER_AUTHOR = 10;

interface Author {
  readonly id: number;
  readonly version: number;
}

interface Post extends Author {
  readonly comments?: number;
}

/** The parts of a page that reveal whether it is stale. */
export interface Page {
  readonly posts: readonly Post[];
  readonly authors: readonly Author[];
}

export type PageName = 'post' | 'author' | 'front';

export type AppName = 'blog' | 'lookup';

export interface Blog {
  readonly pages: Record<PageName, (id: number) => Promise<Page>>;
  /** Returns the row's new version. */
  edit(table: 'posts' | 'authors', id: number): Promise<number>;
  comment(post: number, author: number): Promise<unknown>;
}

function blogSql(posts: number): string {
  const authors = Math.ceil(posts / POSTS_PER_AUTHOR);
  return `
    CREATE TABLE authors AS SELECT id, 'Author ' || id AS name, 0 AS version
      FROM generate_series(0, ${authors - 1}) id;
    CREATE TABLE posts AS SELECT id, id / ${POSTS_PER_AUTHOR} AS author, 'Post ' || id AS title,
      repeat('text ', 100) AS body, 0 AS version FROM generate_series(0, ${posts - 1}) id;
    CREATE TABLE comments (id serial, post int, author int, body text);
    INSERT INTO comments (post, author, body)
      SELECT n / ${COMMENTS_PER_POST}, abs(hashint4(n) % ${authors}), 'Comment ' || n
      FROM generate_series(0, ${posts * COMMENTS_PER_POST - 1}) n;
    ALTER TABLE authors ADD PRIMARY KEY (id);
    ALTER TABLE posts ADD PRIMARY KEY (id);
    ALTER TABLE comments ADD PRIMARY KEY (id);
    CREATE INDEX ON posts (author);
    CREATE INDEX ON comments (post, id);`;
}

/** `cache` is Drizzle's option of that name. */
function openBlog(client: Pool, cache?: object): Blog {
  const { count, desc, eq, sql } = requirePeer('drizzle-orm');
  const { integer, pgTable, text } = requirePeer('drizzle-orm/pg-core');
  const db = requirePeer('drizzle-orm/node-postgres').drizzle({ client, cache });
  const written = () => ({ id: integer(), author: integer(), body: text() });
  const authors = pgTable('authors', { id: integer(), name: text(), version: integer() });
  const posts = pgTable('posts', { ...written(), title: text(), version: integer() });
  const comments = pgTable('comments', { ...written(), post: integer() });
  const withAuthors = (table: typeof posts) =>
    db.select().from(table).innerJoin(authors, eq(authors.id, table.author));
  type Joined = { posts: Post; authors: Author; comments: object }[];

  const pages: Blog['pages'] = {
    async post(id) {
      const isOfPost = eq(comments.post, id);
      const found: Joined = await withAuthors(posts).where(eq(posts.id, id));
      const latest: Joined = await withAuthors(comments)
        .where(isOfPost)
        .orderBy(desc(comments.id))
        .limit(10);
      const [total] = await db.select({ comments: count() }).from(comments).where(isOfPost);
      return {
        posts: found.map((row) => ({ ...row.posts, ...total })),
        authors: [...found, ...latest].map((row) => row.authors),
        comments: latest.map((row) => row.comments),
      };
    },
    author: async (id) => ({
      authors: await db.select().from(authors).where(eq(authors.id, id)),
      posts: await db
        .select({
          id: posts.id,
          title: posts.title,
          version: posts.version,
          comments: count(comments.id),
        })
        .from(posts)
        .leftJoin(comments, eq(comments.post, posts.id))
        .where(eq(posts.author, id))
        .groupBy(posts.id),
    }),
    async front() {
      const rows: Joined = await withAuthors(posts).orderBy(desc(posts.id)).limit(10);
      return { posts: rows.map((row) => row.posts), authors: rows.map((row) => row.authors) };
    },
  };
  return {
    pages,
    async edit(name, id) {
      const table = { authors, posts }[name];
      const update = db.update(table).set({ version: sql`version + 1` });
      return (await update.where(eq(table.id, id)).returning())[0].version;
    },
    comment: async (post, author) => db.insert(comments).values({ post, author, body: 'Thanks!' }),
  };
}

function lookupSql(posts: number): string {
  return `
    CREATE TABLE posts AS SELECT id, 0 AS author, repeat('text ', 40) AS body, 0 AS version
      FROM generate_series(0, ${posts - 1}) id;
    ALTER TABLE posts ADD PRIMARY KEY (id);`;
}

/** Its only page is a post's row, and its only write an edit of that row. */
function openLookup(pool: Pool): Blog {
  const post = async (id: number): Promise<Page> => {
    const { rows } = await pool.query<Post>('SELECT * FROM posts WHERE id = $1', [id]);
    return { posts: rows, authors: [] };
  };
  const update = 'UPDATE posts SET version = version + 1 WHERE id = $1 RETURNING version';
  const missing = () => Promise.reject(new Error('the lookup application has only posts'));
  return {
    pages: { post, author: missing, front: missing },
    edit: async (_table, id) => (await pool.query<Post>(update, [id])).rows[0]!.version,
    comment: missing,
  };
}

interface Application {
  schemaSql(posts: number): string;
  open(pool: Pool, cache?: object): Blog;
}

export const applications: Record<AppName, Application> = {
  blog: { schemaSql: blogSql, open: openBlog },
  lookup: { schemaSql: lookupSql, open: openLookup },
};
