/** Builds a key from each description, and numbers repeated ones. Two listeners on port 0 can have the same description. */
export function uniqueKeys(descriptions: readonly unknown[]): string[] {
  const counts = new Map<string, number>();
  return descriptions.map((description) => {
    const text = JSON.stringify(description);
    const count = (counts.get(text) ?? 0) + 1;
    counts.set(text, count);
    return `${text}#${count}`;
  });
}
