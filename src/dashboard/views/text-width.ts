/** SVG neither wraps nor cuts text, and its width depends on the fonts of the reader's system. */

const canvas = document.createElement("canvas").getContext("2d");

let family = "";

/**
 * In pixels.
 * @param font weight and size, as in CSS
 */
export function widthOf(text: string, font: string): number {
  if (canvas === null) return text.length * 10;
  family ||= getComputedStyle(document.body).fontFamily;
  canvas.font = `${font} ${family}`;
  return canvas.measureText(text).width;
}

/** The text, or as much of its start as fits before an ellipsis. */
export function fitted(text: string, width: number, font: string): string {
  let shown = text;
  for (let length = text.length - 1; length > 0 && widthOf(shown, font) > width; length--)
    shown = `${text.slice(0, length).trimEnd()}…`;
  return shown;
}
