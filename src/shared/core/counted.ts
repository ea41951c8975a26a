/** Formats a count with a pluralised noun: `1 instance`, `2 instances`. */
export function formatCountOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
