/** All that the shop reads, caches and writes. */
import { cashe, query } from './database.js';
import { type Product, render } from './html.js';

async function selectProduct(id: string): Promise<Product | undefined> {
  const [product] = await query<Product>('SELECT * FROM shop.products WHERE id = $1', [id]);
  return product;
}

export const getProduct = cashe.cached('shop:product', selectProduct, { ttlMs: 3_600_000 });

async function buildHomePage(): Promise<string> {
  const rows = await query<{ id: string }>('SELECT id FROM shop.featured ORDER BY id LIMIT 20');
  const products = await Promise.all(rows.map(({ id }) => getProduct(id)));
  const existing = products.filter((product) => product !== undefined);
  return render('Featured', existing);
}

export const getHomePage = cashe.cached('shop:home', buildHomePage, { ttlMs: 3_600_000 });

export async function updatePrice(id: string, cents: number): Promise<Product | undefined> {
  const sql = 'UPDATE shop.products SET cents = $2 WHERE id = $1 RETURNING *';
  const [product] = await query<Product>(sql, [id, cents]);
  return product;
}
