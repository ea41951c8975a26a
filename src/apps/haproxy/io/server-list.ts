import type { ObservedServer } from "../core/server.ts";

/** The maintenance bits of `srv_admin_state`. Source: HAProxy management guide, "show servers state". */
const MAINTENANCE = 0x01 | 0x02 | 0x04 | 0x20;
const DRAIN = 0x08 | 0x10;

/** `srv_op_state` of a server whose checks fail. */
const STOPPED = 0;

type Row = (column: string) => string;

/** Parses the output of `show servers state BACKEND; show stat BACKEND 4 -1`. */
export function parseServerList(answer: string): ObservedServer[] {
  const [states = "", statistics = ""] = answer.split("\n\n");
  const stats = new Map(rowsOf(statistics, ",").map((row) => [row("svname"), row]));
  return rowsOf(states, " ").map((row) => {
    const name = row("srv_name");
    const of = (column: string): number => Number(stats.get(name)?.(column) ?? 0);
    return {
      name,
      address: row("srv_addr"),
      port: Number(row("srv_port")),
      weight: Number(row("srv_uweight")),
      state: stateOf(Number(row("srv_admin_state"))),
      isUp: Number(row("srv_op_state")) !== STOPPED,
      requests: of("scur") + of("qcur"),
      sinceSeconds: Number(row("srv_time_since_last_change")),
    };
  });
}

function stateOf(admin: number): ObservedServer["state"] {
  if ((admin & MAINTENANCE) !== 0) return "maint";
  return (admin & DRAIN) === 0 ? "ready" : "drain";
}

/** Parses the rows below the `# ` header line. Columns are looked up by name, because newer versions add columns. */
function rowsOf(text: string, separator: string): Row[] {
  const lines = text.split("\n");
  const head = lines.findIndex((line) => line.startsWith("# "));
  const columns = (lines[head] ?? "").slice(2).split(separator);
  return lines.slice(head + 1).map((line) => {
    // A plain split is safe: quoted separators occur only after the columns that are read here.
    const cells = line.split(separator);
    return (column) => cells[columns.indexOf(column)] ?? "";
  });
}
