/** The methods common to every FormData class: Node has one such class, and so does each copy of undici. */
interface FormDataLike extends Iterable<[string, string | Blob]> {
  append(name: string, value: string | Blob): void;
}

/**
 * Converts a form created by another copy of the FormData class. Each copy recognises only its own objects, and would
 * send other forms as the text "[object FormData]", or not at all.
 *
 * @param body a request body of any type
 * @returns an `OwnFormData` if `body` is a foreign form; otherwise `body` unchanged
 */
export function convertForeignFormData<T>(
  body: T,
  OwnFormData: new () => FormDataLike,
): T | FormDataLike {
  if (body instanceof OwnFormData || !isForm(body)) return body;
  const form = new OwnFormData();
  for (const [name, value] of body) form.append(name, value);
  return form;
}

/** Excludes the package `form-data`, whose objects have the same name but are streams. */
function isForm(body: unknown): body is FormDataLike {
  if (typeof body !== "object" || body === null) return false;
  return Object.prototype.toString.call(body) === "[object FormData]" && Symbol.iterator in body;
}
