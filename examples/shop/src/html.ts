export interface Product {
  id: string;
  name: string;
  cents: number;
}

export function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

export function render(title: string, products: Product[]): string {
  const lines = products.map(({ name, cents }) => {
    const price = `<data value="${cents}">${(cents / 100).toFixed(2)}</data>`;
    return `<p>${escaped(name)} ${price}</p>`;
  });
  return `<!doctype html><title>${escaped(title)}</title>\n<main>${lines.join('')}</main>\n`;
}
