/** A table admits any name up to `anyRows`, and keeps the rest of its room for names with bad requests. */
export interface RowLimits {
  readonly anyRows: number;
  readonly maxRows: number;
}

/** Agents choose the names, so the length of a name needs a limit too. */
const MAX_NAME_LENGTH = 512;

/** Finds or creates a row. Healthy traffic can therefore never displace the evidence of a fault. */
export function admitRow<Row>(
  rows: Map<string, Row>,
  name: string,
  isBad: boolean,
  { anyRows, maxRows }: RowLimits,
  newRow: () => Row,
): Row | undefined {
  const known = rows.get(name);
  if (known !== undefined) return known;
  if (rows.size >= (isBad ? maxRows : anyRows) || name.length > MAX_NAME_LENGTH) return undefined;
  const row = newRow();
  rows.set(name, row);
  return row;
}

export function forgetRows(rows: Map<string, { usedAtMs: number }>, cutoffMs: number): void {
  for (const [name, { usedAtMs }] of rows) if (usedAtMs < cutoffMs) rows.delete(name);
}
