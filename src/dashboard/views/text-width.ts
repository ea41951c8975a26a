/** Measures text, because SVG neither wraps nor truncates it, and widths depend on the user's fonts. */

const canvas = document.createElement("canvas").getContext("2d");

let family = "";

/** Measures text in pixels. `font` is a CSS weight and size, such as `600 14px`. */
export function textWidth(text: string, font: string): number {
  if (canvas === null) return text.length * 10;
  family ||= getComputedStyle(document.body).fontFamily;
  canvas.font = `${font} ${family}`;
  return canvas.measureText(text).width;
}

/** Shortens the text with an ellipsis until it fits into `width` pixels. */
export function truncateText(text: string, width: number, font: string): string {
  let shown = text;
  for (let length = text.length - 1; length > 0 && textWidth(shown, font) > width; length--)
    shown = `${text.slice(0, length).trimEnd()}…`;
  return shown;
}
