CREATE SCHEMA IF NOT EXISTS shop;

CREATE TABLE IF NOT EXISTS shop.products (
  id text PRIMARY KEY,
  name text NOT NULL,
  cents integer NOT NULL
);

-- The products on the home page.
CREATE TABLE IF NOT EXISTS shop.featured (
  id text PRIMARY KEY REFERENCES shop.products ON DELETE CASCADE
);

INSERT INTO shop.products
VALUES ('kettle', 'Kettle', 3900), ('mug', 'Mug', 900), ('teapot', 'Teapot', 2400)
ON CONFLICT DO NOTHING;

INSERT INTO shop.featured VALUES ('kettle'), ('mug') ON CONFLICT DO NOTHING;
