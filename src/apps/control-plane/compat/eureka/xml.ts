const NAME = /^[A-Za-z_][-\w.]*$/;

/** Matches control characters that XML cannot represent (group 1), and characters to escape. Source: XML 1.0, 2.2. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: finding them is the point.
const SPECIAL = /([\0-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff])|[&<>"\r]/g;

/**
 * Writes a value as Eureka does: fields become elements, `@name` an attribute, `$` the text of its element, and a list
 * one element for each member. `undefined` is left out.
 */
export function encodeXml(name: string, value: unknown): string {
  if (value === undefined) return "";
  if (Array.isArray(value)) return value.map((member) => encodeXml(name, member)).join("");
  const tag = NAME.test(name) ? name : nameOf(name);
  if (typeof value !== "object" || value === null) return `<${tag}>${escaped(value)}</${tag}>`;
  let attributes = "";
  let content = "";
  for (const [key, field] of Object.entries(value)) {
    if (key === "$") content += escaped(field);
    else if (key.startsWith("@")) attributes += ` ${key.slice(1)}="${escaped(field)}"`;
    else content += encodeXml(key, field);
  }
  return `<${tag}${attributes}>${content}</${tag}>`;
}

/** Converts a metadata key to a valid element name, because one invalid name would make the whole list unparsable. */
function nameOf(key: string): string {
  return `_${key.replace(/[^-\w.]/g, "_")}`;
}

function escaped(value: unknown): string {
  return String(value).replace(SPECIAL, (mark, control) =>
    control === undefined ? `&#${mark.charCodeAt(0)};` : "\ufffd",
  );
}
