/** Returns an SVG document with a white background, so that it stays readable on dark pages. */
export function svg(width: number, height: number, parts: readonly string[]): string {
  const size = `width="${width}" height="${height}" viewBox="0 0 ${width} ${height}"`;
  const style = `font-family="sans-serif" font-size="12"`;
  const ground = `<rect width="100%" height="100%" fill="#fff"/>`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} ${style}>\n${[ground, ...parts].join("\n")}\n</svg>\n`;
}

/** Returns a text element. `words` must contain no markup. */
export function text(x: number, y: number, words: string, weight = "normal"): string {
  return `<text x="${x}" y="${y}" fill="#222" font-weight="${weight}">${words}</text>`;
}
