/** Builds a unique key for each description by numbering duplicates, such as two listeners on port 0. */
export function uniqueKeys(descriptions: readonly unknown[]): string[] {
  const counts = new Map<string, number>();
  return descriptions.map((description) => {
    const text = JSON.stringify(description);
    const count = (counts.get(text) ?? 0) + 1;
    counts.set(text, count);
    return `${text}#${count}`;
  });
}
